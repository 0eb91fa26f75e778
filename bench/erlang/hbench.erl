%% SPDX-License-Identifier: Apache-2.0
%% The same workloads as link.c on Erlang/OTP, for the same run.
%%   server: erl ... -s hbench server
%%   client: erl ... -s hbench client SERVER rpc|paced|cast|beside|connect SIZE SECONDS|COUNT
%% and as mesh.c:
%%           ... -s hbench client SERVER join|group COUNT SECONDS
%% and those of local.c, in the client alone:
%%           ... -s hbench client SERVER pingpong|ring|fanin|call|idle|cancel|demonitor N SECONDS
-module(hbench).
-export([server/0, client/1, sink/0, members/1, seen/1, delivered/0, cpu_ns/0]).

server() ->
    register(server, spawn(fun() -> server_loop(0) end)),
    io:format("up~n").

server_loop(N) ->
    receive
        {data, _} -> server_loop(N + 1);
        {count, From} -> From ! {count, N}, server_loop(N);
        reset -> server_loop(0);
        {echo, From, X} -> From ! {echoed, X}, server_loop(N);
        stop -> halt(0)
    end.

client([Server, What, Size, Arg]) ->
    run(What, Server, number(Size), number(Arg)),
    halt(0).

number(A) -> {ok, [{_, _, N}], _} = erl_scan:string(atom_to_list(A)), N.

now_us() -> erlang:monotonic_time(microsecond).

run(rpc, Server, Size, Seconds) ->
    true = net_kernel:connect_node(Server),
    X = binary:copy(<<0>>, Size),
    Start = now_us() + 200000,
    End = Start + round(Seconds * 1000000),
    Samples = rpc_loop({server, Server}, X, Start, End, []),
    Sorted = lists:sort(Samples),
    N = length(Sorted),
    io:format("p50_us=~.2f p99_us=~.2f calls_s=~.1f~n",
              [lists:nth(N div 2 + 1, Sorted) / 1000,
               lists:nth(N * 99 div 100 + 1, Sorted) / 1000, N * 1.0e9 / lists:sum(Sorted)]);
run(paced, Server, Rate, Seconds) ->
    true = net_kernel:connect_node(Server),
    Beats = open_port({spawn_executable, os:getenv("RAW")},
                      [{args, ["beat", integer_to_list(Rate)]}, binary, in]),
    X = binary:copy(<<0>>, 64),
    Used = fun() -> cpu_ns() + erpc:call(Server, hbench, cpu_ns, []) end,
    erlang:send_after(200, self(), stop),
    paced_loop(Beats, {server, Server}, X, 0),
    Before = Used(),
    erlang:send_after(round(Seconds * 1000), self(), stop),
    N = paced_loop(Beats, {server, Server}, X, 0),
    io:format("percent=~.1f calls_s=~w~n", [(Used() - Before) / Seconds / 1.0e7, round(N / Seconds)]);
run(cast, Server, Size, Seconds) ->
    true = net_kernel:connect_node(Server),
    X = binary:copy(<<0>>, Size),
    To = {server, Server},
    To ! reset,
    Start = now_us(),
    Sent = cast_loop(To, {data, X}, Start + round(Seconds * 1000000), 0),
    To ! {count, self()},
    receive {count, Sent} -> ok after 60000 -> halt(1) end,
    Took = now_us() - Start,
    io:format("msgs_s=~w mb_s=~w~n",
              [Sent * 1000000 div Took, Sent * Size div Took]);
run(beside, Server, Size, Seconds) ->
    true = net_kernel:connect_node(Server),
    Sink = erpc:call(Server, hbench, sink, []),
    X = binary:copy(<<0>>, 64),
    Start = now_us() + 200000,
    End = Start + round(Seconds * 1000000),
    Bulk = binary:copy(<<0>>, Size),
    Self = self(),
    spawn(fun() -> Self ! {sent, cast_loop(Sink, {data, Bulk}, End, 0)} end),
    Sorted = lists:sort(rpc_loop({server, Server}, X, Start, End, [])),
    N = length(Sorted),
    Sent = receive {sent, Casts} -> Casts end,
    Sink ! {count, self()},
    receive {count, Sent} -> ok after 60000 -> halt(1) end,
    io:format("p50_us=~.2f p99_us=~.2f casts_s=~w~n",
              [lists:nth(N div 2 + 1, Sorted) / 1000,
               lists:nth(N * 99 div 100 + 1, Sorted) / 1000, round(Sent / Seconds)]);
run(join, Server, Count, _) ->
    true = net_kernel:connect_node(Server),
    {ok, _} = pg:start(pg),
    %% The measurement of a group cast has left its members there.
    ok = erpc:call(Server, hbench, members, [0]),
    ok = erpc:call(Server, hbench, seen, [0]),
    Pids = [spawn(fun() -> receive stop -> ok end end) || _ <- lists:seq(1, Count)],
    Start = now_us(),
    [ok = pg:join(members, P) || P <- Pids],
    ok = erpc:call(Server, hbench, seen, [Count]),
    io:format("seen_s=~.4f~n", [(now_us() - Start) / 1000000]);
run(group, Server, Count, Seconds) ->
    true = net_kernel:connect_node(Server),
    {ok, _} = pg:start(pg),
    ok = erpc:call(Server, hbench, members, [Count]),
    ok = seen(Count),
    Start = now_us(),
    Sent = Count * group_loop({data, binary:copy(<<0>>, 64)}, Start + round(Seconds * 1000000), 0),
    wait_delivered(Server, Sent),
    io:format("deliveries_s=~w~n", [Sent * 1000000 div (now_us() - Start)]);
run(connect, Server, _, Count) ->
    Samples = [connect_once(Server) || _ <- lists:seq(1, Count)],
    Sorted = lists:sort(Samples),
    io:format("p50_us=~.2f~n", [lists:nth(Count div 2 + 1, Sorted) / 1000]);
run(pingpong, _, _, Seconds) ->
    io:format("round_ns=~.1f~n", [2 * ring(2, 1, Seconds)]);
run(ring, _, Tokens, Seconds) ->
    io:format("hop_ns=~.1f~n", [ring(1000, Tokens, Seconds)]);
run(fanin, _, Senders, Seconds) ->
    Sink = spawn(fun() -> server_loop(0) end),
    Start = now_us(),
    End = Start + round(Seconds * 1000000),
    X = binary:copy(<<0>>, 64),
    Self = self(),
    [spawn(fun() -> Self ! {sent, cast_loop(Sink, {data, X}, End, 0)} end)
     || _ <- lists:seq(1, Senders)],
    Sent = lists:sum([receive {sent, N} -> N end || _ <- lists:seq(1, Senders)]),
    Sink ! {count, self()},
    receive {count, Sent} -> ok after 120000 -> halt(1) end,
    io:format("msgs_s=~w~n", [Sent * 1000000 div (now_us() - Start)]);
run(call, _, _, Seconds) ->
    register(local, spawn(fun() -> server_loop(0) end)),
    Start = now_us(),
    Samples = rpc_loop(local, binary:copy(<<0>>, 64), Start,
                       Start + round(Seconds * 1000000), []),
    N = length(Samples),
    io:format("p50_us=~.3f calls_s=~.1f~n",
              [lists:nth(N div 2 + 1, lists:sort(Samples)) / 1000, N / Seconds]);
run(cancel, _, Count, _) ->
    take_back(Count, fun() -> erlang:send_after(60000, self(), late) end,
              fun erlang:cancel_timer/1);
run(demonitor, _, Count, _) ->
    Target = spawn(fun() -> server_loop(0) end),
    take_back(Count, fun() -> monitor(process, Target) end, fun erlang:demonitor/1);
run(idle, _, Count, _) ->
    Before = erlang:memory(processes),
    Start = now_us(),
    [spawn(fun() -> receive stop -> ok end end) || _ <- lists:seq(1, Count)],
    Took = now_us() - Start,
    io:format("start_s=~.3f bytes_actor=~w~n",
              [Took / 1000000, (erlang:memory(processes) - Before) div Count]).

take_back(Count, Make, Undo) ->
    Made = list_to_tuple([Make() || _ <- lists:seq(1, Count)]),
    Mixed = [element(I * 7919 rem Count + 1, Made) || I <- lists:seq(1, Count)],
    Start = now_us(),
    lists:foreach(Undo, Mixed),
    io:format("each_ns=~w~n", [(now_us() - Start) * 1000 div Count]).

%% Nanoseconds a hop; each token carries 64 bytes and its number.
ring(Size, Tokens, Seconds) ->
    Self = self(),
    End = now_us() + round(Seconds * 1000000),
    First = spawn(fun() -> receive {next, P} -> ring_first(P, Self, End, 1) end end),
    Last = lists:foldl(fun(_, Next) -> spawn(fun() -> ring_loop(Next) end) end,
                       First, lists:seq(2, Size)),
    First ! {next, Last},
    X = binary:copy(<<0>>, 64),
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

%% The processor time of this node, of user and system, by its threads.
cpu_ns() ->
    lists:sum([binary_to_integer(hd(binary:split(Text, <<" ">>)))
               || File <- filelib:wildcard("/proc/self/task/*/schedstat"),
                  {ok, Text} <- [file:read_file(File)]]).

rpc_loop(To, X, Start, End, Acc) ->
    T0 = erlang:monotonic_time(nanosecond),
    To ! {echo, self(), X},
    receive {echoed, X} -> ok after 5000 -> halt(1) end,
    T1 = erlang:monotonic_time(nanosecond),
    if T1 div 1000 >= End -> [T1 - T0 | Acc];
       T0 div 1000 >= Start -> rpc_loop(To, X, Start, End, [T1 - T0 | Acc]);
       true -> rpc_loop(To, X, Start, End, Acc)
    end.

cast_loop(To, M, End, N) ->
    K = min(100, 1 + 8000000 div erlang:external_size(M)),
    cast_some(To, M, K),
    case now_us() >= End of
        true -> N + K;
        false -> cast_loop(To, M, End, N + K)
    end.

cast_some(_, _, 0) -> ok;
cast_some(To, M, K) -> To ! M, cast_some(To, M, K - 1).

connect_once(Server) ->
    T0 = erlang:monotonic_time(nanosecond),
    true = net_kernel:connect_node(Server),
    {server, Server} ! {count, self()},
    receive {count, _} -> ok end,
    T1 = erlang:monotonic_time(nanosecond),
    true = erlang:disconnect_node(Server),
    wait_down(Server),
    T1 - T0.

wait_down(Server) ->
    case lists:member(Server, nodes()) of
        true -> erlang:yield(), wait_down(Server);
        false -> timer:sleep(5)
    end.

%% What the server node does for beside, join and group.
sink() -> spawn(fun() -> server_loop(0) end).

members(Count) ->
    pg:start(pg),
    [exit(P, kill) || P <- pg:get_members(members)],
    Counter = counters:new(1, []),
    persistent_term:put(delivered, Counter),
    Pids = [spawn(fun() -> member(Counter) end) || _ <- lists:seq(1, Count)],
    [ok = pg:join(members, P) || P <- Pids],
    ok.

member(Counter) ->
    receive {data, _} -> counters:add(Counter, 1, 1), member(Counter) end.

seen(Count) ->
    case length(pg:get_members(members)) of
        Count -> ok;
        _ -> timer:sleep(1), seen(Count)
    end.

delivered() -> counters:get(persistent_term:get(delivered), 1).

group_loop(M, End, N) ->
    [P ! M || P <- pg:get_members(members)],
    case now_us() >= End of true -> N + 1; false -> group_loop(M, End, N + 1) end.

wait_delivered(Server, Sent) ->
    case erpc:call(Server, hbench, delivered, []) of
        Sent -> ok;
        _ -> timer:sleep(1), wait_delivered(Server, Sent)
    end.
