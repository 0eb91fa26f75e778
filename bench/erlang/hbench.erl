%% SPDX-License-Identifier: Apache-2.0
%% The workloads of link.c, traffic.c, mesh.c and local.c on Erlang/OTP.  They use bare sends to pids, which is Erlang's fastest way.
%%   erl ... -s hbench server
%%   erl ... -s hbench client SERVER
%% The client reads tuples for run/2 from its input, and prints a line of figures for each.  Both nodes end when their input does.
-module(hbench).
-export([server/0, client/1]).

-define(WARMING_US, 30000).
-define(BURST, 200).

server() ->
    register(server, spawn(fun() -> server_loop(0) end)),
    io:format("hbench: up~n"),
    io:get_line(""),
    halt(0).

server_loop(N) ->
    receive
        {data, _} -> server_loop(N + 1);
        {count, From} -> From ! {count, N}, server_loop(N);
        {echo, From, X} -> From ! {echoed, X}, server_loop(N)
    end.

client([Server]) ->
    measure({rpc, 64, 0}, Server), % This loads the code that a connection needs.
    io:format("hbench: up~n"),
    client_loop(Server).

client_loop(Server) ->
    case io:read("") of
        {ok, Work} -> io:format("hbench: ~s~n", [measure(Work, Server)]), client_loop(Server);
        eof -> halt(0)
    end.

%% The processes of a measurement are linked, so that they all end with it.
measure(Work, Server) ->
    true = net_kernel:connect_node(Server),
    {_, Monitor} = spawn_monitor(fun() -> exit({shutdown, iolist_to_binary(run(Work, Server))}) end),
    receive
        {'DOWN', Monitor, _, _, {shutdown, Figures}} -> Figures;
        {'DOWN', Monitor, _, _, Why} -> io:format("~p has failed: ~P~n", [Work, Why, 20]), halt(1)
    end.

now_us() -> erlang:monotonic_time(microsecond).

in_seconds(Seconds) -> now_us() + round(Seconds * 1000000).

bytes(Size) -> binary:copy(<<0>>, Size).

sink(Node) -> spawn_link(Node, fun() -> server_loop(0) end).

%% Runs Work(Index, End) in so many processes.  Returns the sum of their results for each second that they took.
rate(Processes, Seconds, Work) ->
    {Self, Start, End} = {self(), now_us(), in_seconds(Seconds)},
    Pids = [spawn_link(fun() -> Self ! {done, Work(Index, End)} end) || Index <- lists:seq(1, Processes)],
    Sum = lists:sum([receive {done, N} -> N end || _ <- Pids]),
    Sum * 1.0e6 / (now_us() - Start).

run({rpc, Size, Seconds}, Server) ->
    time_calls(sink(Server), Size, Seconds);
run({callers, Callers, Seconds}, Server) ->
    To = sink(Server),
    io_lib:format("calls_s=~.1f", [rate(Callers, Seconds, fun(_, End) -> call_loop(To, bytes(64), End, 1) end)]);
run({paced, Rate, Seconds, Pacer}, Server) ->
    Beats = open_port({spawn_executable, Pacer}, [{args, ["beat", integer_to_list(Rate)]}, binary, in]),
    erlang:send_after(round(Seconds * 1000), self(), stop),
    io_lib:format("calls_s=~.1f", [paced_loop(Beats, sink(Server), bytes(64), 0) / Seconds]);
run({cast, Size, Seconds}, Server) ->
    {To, X} = {sink(Server), bytes(Size)},
    io_lib:format("msgs_s=~.1f", [rate(1, Seconds, fun(_, End) -> flood(To, X, End) end)]);
run({traffic, Kind, Senders, Receivers, Seconds}, Server) ->
    Pids = [spawn_link(Server, fun receiver/0) || _ <- lists:seq(1, Receivers)],
    Send = fun(Index, End) -> sender(Index, Pids, payload(Kind), End, 0) end,
    io_lib:format("msgs_s=~.1f", [rate(Senders, Seconds, Send)]);
run({beside, Size, Seconds}, Server) ->
    {Self, Echo, Sink} = {self(), sink(Server), sink(Server)},
    Flood = fun(_, End) -> flood(Sink, bytes(Size), End + ?WARMING_US) end,
    spawn_link(fun() -> Self ! {rate, rate(1, Seconds, Flood)} end),
    Calls = time_calls(Echo, 64, Seconds),
    receive {rate, Rate} -> io_lib:format("~s casts_s=~.1f", [Calls, Rate]) end;
run({join, Count}, Server) ->
    {Self, Scope} = {self(), new_scope()},
    {ok, _} = pg:start_link(Scope),
    spawn_link(Server, fun() -> {ok, _} = pg:start_link(Scope), Self ! up, seen(Scope, Count), Self ! seen, idle() end),
    Pids = [spawn_link(fun idle/0) || _ <- lists:seq(1, Count)],
    Start = receive up -> now_us() end,
    [ok = pg:join(Scope, members, P) || P <- Pids],
    receive seen -> io_lib:format("seen_s=~.4f", [(now_us() - Start) / 1000000]) end;
run({group, Count, Seconds}, Server) ->
    Relay = spawn_link(Server, fun() -> relay(Count) end),
    0 = count(Relay),
    io_lib:format("deliveries_s=~.1f", [Count * rate(1, Seconds, fun(_, End) -> group_loop(Relay, End, 0) end)]);
run({connect, Count}, Server) ->
    Sorted = lists:sort([connect_once(Server) || _ <- lists:seq(1, Count)]),
    io_lib:format("p50_us=~.2f", [lists:nth(Count div 2 + 1, Sorted) / 1000]);
run({pingpong, _, Seconds}, _) ->
    io_lib:format("round_ns=~.1f", [2 * ring(2, 1, Seconds)]);
run({ring, Tokens, Seconds}, _) ->
    io_lib:format("hop_ns=~.1f", [ring(1000, Tokens, Seconds)]);
run({fanin, Senders, Seconds}, _) ->
    Sink = sink(node()),
    io_lib:format("msgs_s=~.1f", [rate(Senders, Seconds, fun(_, End) -> burst_loop(Sink, End, 0) end)]);
run({call, _, Seconds}, _) ->
    time_calls(sink(node()), 64, Seconds);
run({cancel, Count, _}, _) ->
    take_back(Count, fun() -> erlang:send_after(60000, self(), late) end,
              fun erlang:cancel_timer/1);
run({demonitor, Count, _}, _) ->
    Target = sink(node()),
    take_back(Count, fun() -> monitor(process, Target) end, fun erlang:demonitor/1);
run({idle, Count, _}, _) ->
    Before = erlang:memory(processes_used),
    Start = now_us(),
    Pids = [spawn(fun idle/0) || _ <- lists:seq(1, Count)], % Links would count as their memory.
    Took = now_us() - Start,
    Bytes = erlang:memory(processes_used) - Before,
    [exit(P, kill) || P <- Pids],
    false = lists:any(fun is_process_alive/1, Pids),
    io_lib:format("start_s=~.3f bytes_actor=~w", [Took / 1000000, Bytes div Count]).

idle() -> receive stop -> ok end.

count(Sink) ->
    Sink ! {count, self()},
    receive {count, N} -> N end.

take_back(Count, Make, Undo) ->
    Made = list_to_tuple([Make() || _ <- lists:seq(1, Count)]),
    Mixed = [element(I * 7919 rem Count + 1, Made) || I <- lists:seq(1, Count)],
    Start = now_us(),
    lists:foreach(Undo, Mixed),
    io_lib:format("each_ns=~w", [(now_us() - Start) * 1000 div Count]).

%% Nanoseconds a hop; each token carries 64 bytes and its number.
ring(Size, Tokens, Seconds) ->
    Self = self(),
    End = in_seconds(Seconds),
    First = spawn_link(fun() -> receive {next, P} -> ring_first(P, Self, End, 1) end end),
    Last = lists:foldl(fun(_, Next) -> spawn_link(fun() -> ring_loop(Next) end) end,
                       First, lists:seq(2, Size)),
    First ! {next, Last},
    X = bytes(64),
    Start = erlang:monotonic_time(nanosecond),
    [First ! {token, 0, X} || _ <- lists:seq(1, Tokens)],
    Hops = lists:sum([receive {hops, N} -> N end || _ <- lists:seq(1, Tokens)]),
    (erlang:monotonic_time(nanosecond) - Start) / Hops.

ring_first(Next, Owner, End, N) ->
    receive {token, Hops, X} ->
        case N rem 16 =:= 0 andalso now_us() >= End of
            true -> Owner ! {hops, Hops}, ring_first(Next, Owner, End, N);
            false -> Next ! {token, Hops + 1, X}, ring_first(Next, Owner, End, N + 1)
        end
    end.

ring_loop(Next) ->
    receive {token, Hops, X} -> Next ! {token, Hops + 1, X}, ring_loop(Next) end.

paced_loop(Beats, To, X, N) ->
    receive
        {Beats, {data, Bytes}} ->
            [To ! {echo, self(), X} || <<_>> <= Bytes],
            paced_loop(Beats, To, X, N);
        {echoed, X} -> paced_loop(Beats, To, X, N + 1);
        stop -> N
    end.

call_loop(To, X, End, N) ->
    To ! {echo, self(), X},
    receive {echoed, X} -> ok end,
    case now_us() >= End of true -> N; false -> call_loop(To, X, End, N + 1) end.

time_calls(To, Size, Seconds) ->
    X = bytes(Size),
    call_loop(To, X, now_us() + ?WARMING_US, 1),
    Sorted = lists:sort(rpc_loop(To, X, in_seconds(Seconds), [])),
    N = length(Sorted),
    io_lib:format("p50_us=~.3f p99_us=~.3f calls_s=~.1f",
                  [lists:nth(N div 2 + 1, Sorted) / 1000,
                   lists:nth(N * 99 div 100 + 1, Sorted) / 1000, N * 1.0e9 / lists:sum(Sorted)]).

rpc_loop(To, X, End, Acc) ->
    T0 = erlang:monotonic_time(nanosecond),
    To ! {echo, self(), X},
    receive {echoed, X} -> ok end,
    T1 = erlang:monotonic_time(nanosecond),
    if T1 div 1000 >= End -> [T1 - T0 | Acc];
       true -> rpc_loop(To, X, End, [T1 - T0 | Acc])
    end.

%% Returns the number of casts, once the sink has counted as many.
flood(Sink, X, End) ->
    Sent = cast_loop(Sink, {data, X}, End, 0),
    Sent = count(Sink).

cast_loop(To, M, End, N) ->
    K = min(100, 1 + 8000000 div erlang:external_size(M)),
    cast_some(To, M, K),
    case now_us() >= End of
        true -> N + K;
        false -> cast_loop(To, M, End, N + K)
    end.

cast_some(_, _, 0) -> ok;
cast_some(To, M, K) -> To ! M, cast_some(To, M, K - 1).

%% Nothing slows a local sender down, and a mailbox with millions of messages is slow.  So the sender waits after each burst.
burst_loop(Sink, End, Before) ->
    cast_some(Sink, {data, bytes(64)}, ?BURST),
    Sent = Before + ?BURST,
    true = count(Sink) >= Sent,
    case now_us() >= End of true -> Sent; false -> burst_loop(Sink, End, Sent) end.

%% traffic.c takes 16 of its 64 bytes for the sender and the number.
payload(bytes) -> bytes(48);
payload(typed) -> {<<"purser@example.org">>, lists:duplicate(5, {<<"BISCUIT-042">>, 12, 2.45}), <<"Deliver it before we sail.">>}.

sender(Index, Pids, X, End, Number) ->
    send_to_each(Pids, {Index, Number, X}),
    case Number rem 16 =:= 0 andalso now_us() >= End of
        false -> sender(Index, Pids, X, End, Number + 1);
        true ->
            send_to_each(Pids, {Index, self()}),
            lists:sum([receive {last, Last} -> Number = Last, Last + 1 end || _ <- Pids])
    end.

send_to_each([], _) -> ok;
send_to_each([Pid | Pids], M) -> Pid ! M, send_to_each(Pids, M).

%% The process dictionary has the last number of each sender.
receiver() ->
    receive
        {Index, 0, _} -> undefined = put(Index, 0);
        {Index, Number, _} -> Number = put(Index, Number) + 1;
        {Index, From} -> From ! {last, get(Index)}
    end,
    receiver().

connect_once(Server) ->
    monitor_node(Server, true),
    true = erlang:disconnect_node(Server),
    receive {nodedown, Server} -> timer:sleep(5) end,
    T0 = erlang:monotonic_time(nanosecond),
    true = net_kernel:connect_node(Server),
    count({server, Server}),
    erlang:monotonic_time(nanosecond) - T0.

new_scope() -> list_to_atom("scope" ++ os:getpid() ++ integer_to_list(erlang:unique_integer())).

seen(Scope, Count) ->
    case length(pg:get_members(Scope, members)) of
        Count -> ok;
        _ -> timer:sleep(1), seen(Scope, Count)
    end.

%% A broadcast crosses the link once, and this process hands it to the members on its node.
relay(Count) ->
    Scope = new_scope(),
    {ok, _} = pg:start_link(Scope),
    ok = pg:join(Scope, members, [sink(node()) || _ <- lists:seq(1, Count)]),
    relay_loop(Scope).

relay_loop(Scope) ->
    Members = pg:get_local_members(Scope, members),
    receive
        {data, _} = M -> send_to_each(Members, M);
        {count, From} ->
            send_to_each(Members, {count, self()}),
            From ! {count, lists:min([receive {count, N} -> N end || _ <- Members])}
    end,
    relay_loop(Scope).

group_loop(Relay, End, Before) ->
    cast_some(Relay, {data, bytes(64)}, ?BURST),
    Sent = Before + ?BURST,
    Sent = count(Relay),
    case now_us() >= End of true -> Sent; false -> group_loop(Relay, End, Sent) end.
