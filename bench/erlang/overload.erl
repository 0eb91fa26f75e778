%% SPDX-License-Identifier: Apache-2.0
%% The workload of overload.c on Erlang/OTP: a gen_server, and one process for each call.
%%   erl -noshell -run overload main plain|shedding HANDLER_MS FACTOR TIMEOUT_MS
%% A plain server handles every call.  One that sheds refuses those that have waited for half of their timeout.
-module(overload).
-behaviour(gen_server).
-export([main/1, init/1, handle_call/3, handle_cast/2]).

init(HandlerMs) -> {ok, HandlerMs}.

handle_call({work_before, Deadline}, From, HandlerMs) ->
    case now_ms() < Deadline of true -> handle_call(work, From, HandlerMs); false -> {reply, refused, HandlerMs} end;
handle_call(work, _, HandlerMs) -> timer:sleep(HandlerMs), {reply, ok, HandlerMs}.

handle_cast(_, HandlerMs) -> {noreply, HandlerMs}.

now_ms() -> erlang:monotonic_time(microsecond) / 1000.

request("plain", _) -> work;
request("shedding", TimeoutMs) -> {work_before, now_ms() + TimeoutMs / 2}.

main([Kind, Handler, Factor, Timeout]) ->
    {HandlerMs, TimeoutMs} = {list_to_integer(Handler), list_to_integer(Timeout)},
    {ok, Server} = gen_server:start(?MODULE, HandlerMs, []),
    {Count, Before} = {1000 div HandlerMs + 1, now_ms()},
    [ok = gen_server:call(Server, work) || _ <- lists:seq(1, Count)],
    Began = now_ms(),
    Capacity = Count / (Began - Before),
    Answered = counters:new(1, []),
    Call = fun() ->
        Answer = try gen_server:call(Server, request(Kind, TimeoutMs), TimeoutMs) catch exit:{timeout, _} -> late end,
        Answer =:= ok andalso now_ms() >= Began + 5 * TimeoutMs andalso counters:add(Answered, 1, 1)
    end,
    offer(Call, Capacity * list_to_float(Factor), Began, Began + 10 * TimeoutMs, 0),
    io:format("answered=~.3f~n", [counters:get(Answered, 1) / (Capacity * 5 * TimeoutMs)]),
    halt(0).

offer(Call, Rate, Began, End, Sent) ->
    Now = now_ms(),
    if
        Now >= End -> ok;
        Sent < (Now - Began) * Rate -> spawn(Call), offer(Call, Rate, Began, End, Sent + 1);
        true -> timer:sleep(1), offer(Call, Rate, Began, End, Sent)
    end.
