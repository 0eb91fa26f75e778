%% SPDX-License-Identifier: Apache-2.0
%% The counterpart of bench/groups.c, on pg.  This node is the client, and starts the hub and its peers.
%% They inherit their settings in ERL_FLAGS.
-module(groups).
-export([main/1, fill/3, join/1, broadcast/2]).

-define(CASTS, 5).

main(Arguments) ->
    [Count, Users] = [list_to_integer(Text) || Text <- Arguments],
    [Hub | Peers] = [start(Number, Users, (Count + 1) * Users div 10 + 1) || Number <- lists:seq(0, Count)],
    Began = ms(),
    Pause = probe(Hub, erpc:send_request(Hub, groups, join, [Peers]), 0.0),
    io:format("join_ms=~.1f pause_ms=~.1f~n", [ms() - Began, Pause]),
    io:format("cast_ms=~.1f cast_kB=~.1f~n", erpc:call(Hub, groups, broadcast, [[Hub | Peers], Users])),
    halt().

ms() -> erlang:monotonic_time(microsecond) / 1000.

start(Number, Users, Rooms) ->
    Flags = ["-connect_all", "false", "-start_epmd", "false", "-pa", filename:dirname(code:which(groups)),
             "-setcookie", atom_to_list(erlang:get_cookie()), "-kernel", "inet_dist_use_interface", "{127,0,0,1}"],
    {ok, _, Node} = peer:start(#{name => peer:random_name(), host => "localhost", args => Flags}),
    ok = erpc:call(Node, groups, fill, [Number, Users, Rooms]),
    Node.

fill(Number, Users, Rooms) ->
    {ok, _} = pg:start(pg),
    Heard = atomics:new(1, []),
    register(clerk, spawn(fun() -> clerk(Heard) end)),
    Pids = [spawn(fun() -> user(Heard) end) || _ <- lists:seq(1, Users)],
    [pg:join(<<"room-", (integer_to_binary(I rem Rooms))/binary>>, Pid) || {I, Pid} <- lists:enumerate(Number * Users, Pids)],
    pg:join(clerks, whereis(clerk)),
    pg:join(<<"all">>, Pids).

user(Heard) ->
    receive _ -> atomics:add(Heard, 1, 1) end,
    user(Heard).

%% A broadcast crosses each link once, and the clerk hands it to the users on its node.
clerk(Heard) ->
    receive
        {news, News} -> [Pid ! News || Pid <- pg:get_local_members(<<"all">>)];
        From -> pg:get_members(<<"room-0">>), From ! {heard, atomics:get(Heard, 1)}
    end,
    clerk(Heard).

ask(Node) ->
    {clerk, Node} ! self(),
    receive {heard, Count} -> Count end.

until(Test) -> Test() orelse (timer:sleep(1) =:= ok andalso until(Test)).

probe(Hub, Join, Longest) ->
    Began = ms(),
    ask(Hub),
    Pause = max(Longest, ms() - Began),
    case erpc:wait_response(Join, 1) of
        no_response -> probe(Hub, Join, Pause);
        {response, _} -> Pause
    end.

%% pg applies all members of a peer in one step, so it has them all when it has the peer's clerk and answers again.
await_clerks(Count) ->
    until(fun() -> length(pg:get_members(clerks)) =:= Count end),
    sys:statistics(pg, get, infinity).

join(Peers) ->
    [spawn(net_kernel, connect_node, [Peer]) || Peer <- Peers],
    await_clerks(length(Peers) + 1),
    erpc:multicall(Peers, fun() -> await_clerks(2) end).

sent() -> lists:sum([Bytes || {_, Port} <- erlang:system_info(dist_ctrl), {ok, [{_, Bytes}]} <- [inet:getstat(Port, [send_oct])]]).

broadcast(Nodes, Users) ->
    {Began, Before, News} = {ms(), sent(), binary:copy(<<0>>, 500)},
    [begin
         [Clerk ! {news, News} || Clerk <- pg:get_members(clerks)],
         [until(fun() -> ask(Node) =:= Round * Users end) || Node <- Nodes]
     end || Round <- lists:seq(1, ?CASTS)],
    [(ms() - Began) / ?CASTS, (sent() - Before) / 1000 / ?CASTS].
