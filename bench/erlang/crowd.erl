%% SPDX-License-Identifier: Apache-2.0
%% The workloads of crowd.c on Erlang/OTP.
%%   erl -noshell +S 2 +P 2000000 -run crowd main skynet LEAVES
%%   erl -noshell +S 2 -run crowd main beside SECONDS
-module(crowd).
-export([main/1]).

-define(CHILDREN, 10).
-define(BUSY, 16).
-define(JOB_US, 100).

main(["skynet", Text]) ->
    Leaves = list_to_integer(Text),
    Began = now_us(),
    grow(0, Leaves),
    Sum = receive {sum, S} -> S end,
    io:format("ms=~.1f~n", [(now_us() - Began) / 1000]),
    Sum = Leaves * (Leaves - 1) div 2,
    halt(0);
main(["beside", Seconds]) ->
    Us = list_to_integer(Seconds) * 1000000,
    Server = spawn(fun serve/0),
    io:format("idle_us=~w ", [percentile(sample(Server, now_us() + Us div 4, []), 0.5)]),
    Jobs = counters:new(?BUSY, []),
    [spawn(fun() -> work(Jobs, I) end) ! job || I <- lists:seq(1, ?BUSY)],
    Samples = sample(Server, now_us() + Us, []),
    Counts = [counters:get(Jobs, I) || I <- lists:seq(1, ?BUSY)],
    io:format("unevenness=~.2f p50_us=~w p99_us=~w~n",
              [lists:max(Counts) / max(lists:min(Counts), 1), percentile(Samples, 0.5), percentile(Samples, 0.99)]),
    halt(0).

now_us() -> erlang:monotonic_time(microsecond).

percentile(Samples, P) -> lists:nth(trunc(P * length(Samples)) + 1, lists:sort(Samples)).

grow(First, Count) ->
    Parent = self(),
    spawn(fun() -> Parent ! {sum, sum_of(First, Count)} end).

sum_of(First, 1) -> First;
sum_of(First, Count) ->
    Each = Count div ?CHILDREN,
    Children = [grow(First + I * Each, Each) || I <- lists:seq(0, ?CHILDREN - 1)],
    lists:sum([receive {sum, Sum} -> Sum end || _ <- Children]).

work(Jobs, I) ->
    receive job -> compute(now_us() + ?JOB_US) end,
    counters:add(Jobs, I, 1),
    self() ! job,
    work(Jobs, I).

%% Erlang preempts a process after a number of function calls.  A loop that only read the clock would make few of them in
%% a long time, and so would get longer turns than ordinary code does.
compute(End) ->
    count_down(500),
    now_us() >= End orelse compute(End).

count_down(0) -> ok;
count_down(N) -> count_down(N - 1).

serve() ->
    receive {ping, From} -> From ! pong end,
    serve().

sample(Server, End, Samples) ->
    Began = now_us(),
    timer:sleep(1),
    Server ! {ping, self()},
    Now = receive pong -> now_us() end,
    case Now < End of
        true -> sample(Server, End, [Now - Began | Samples]);
        false -> [Now - Began | Samples]
    end.
