%% SPDX-License-Identifier: Apache-2.0
%% The counterpart of bench/groups.c, on pg.  This node is the client, and starts the hub and its peers.
%% They inherit their settings in ERL_FLAGS.
-module(groups).
-export([main/1, start_clerk/0, fill/3, fill_named/1, join/1, broadcast/2, lose/1]).

-define(CASTS, 5).

main(["death", Users]) ->
    [Hub, Peer] = [start(start_clerk, []), start(fill_named, [list_to_integer(Users)])],
    erpc:call(Hub, groups, join, [[Peer]]),
    ask(Hub),
    Began = ms(),
    Pause = probe(Hub, erpc:send_request(Hub, groups, lose, [Peer]), 0.0),
    io:format("gone_ms=~.1f pause_ms=~.1f~n", [ms() - Began, Pause]),
    halt();
main(Arguments) ->
    [Count, Users] = [list_to_integer(Text) || Text <- Arguments],
    [Hub | Peers] = [start(fill, [Number, Users, (Count + 1) * Users div 10 + 1]) || Number <- lists:seq(0, Count)],
    Began = ms(),
    Pause = probe(Hub, erpc:send_request(Hub, groups, join, [Peers]), 0.0),
    io:format("join_ms=~.1f pause_ms=~.1f~n", [ms() - Began, Pause]),
    io:format("cast_ms=~.1f cast_kB=~.1f~n", erpc:call(Hub, groups, broadcast, [[Hub | Peers], Users])),
    halt().

ms() -> erlang:monotonic_time(microsecond) / 1000.

start(Function, Arguments) ->
    Flags = ["-connect_all", "false", "-start_epmd", "false", "-pa", filename:dirname(code:which(groups)),
             "-setcookie", atom_to_list(erlang:get_cookie()), "-kernel", "inet_dist_use_interface", "{127,0,0,1}"],
    {ok, _, Node} = peer:start(#{name => peer:random_name(), host => "localhost", args => Flags}),
    erpc:call(Node, groups, Function, Arguments),
    Node.

%% Returns the counter of the casts that this node's users have got.
start_clerk() ->
    {ok, _} = pg:start(pg),
    Heard = atomics:new(1, []),
    register(clerk, spawn(fun() -> clerk(Heard) end)),
    pg:join(clerks, whereis(clerk)),
    Heard.

start_users(Users) ->
    Heard = start_clerk(),
    [spawn(fun() -> user(Heard) end) || _ <- lists:seq(1, Users)].

name(Stem, Number) -> <<Stem/binary, (integer_to_binary(Number))/binary>>.

fill(Number, Users, Rooms) ->
    Pids = start_users(Users),
    [pg:join(name(<<"room-">>, I rem Rooms), Pid) || {I, Pid} <- lists:enumerate(Number * Users, Pids)],
    pg:join(<<"all">>, Pids).

%% A name is a group with one member, because `global` locks the whole cluster for each registration.
fill_named(Users) ->
    lists:foreach(fun({I, Pid}) -> pg:join(name(<<"user-">>, I), Pid), pg:join(name(<<"room-">>, I div 10), Pid) end,
                  lists:enumerate(0, start_users(Users))).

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

probe(Hub, Work, Longest) ->
    Began = ms(),
    ask(Hub),
    Pause = max(Longest, ms() - Began),
    case erpc:wait_response(Work, 1) of
        no_response -> probe(Hub, Work, Pause);
        {response, _} -> Pause
    end.

%% pg adds or removes all members of a peer in one step, so it has finished when the clerks are right and it answers again.
await_clerks(Count) ->
    until(fun() -> length(pg:get_members(clerks)) =:= Count end),
    sys:statistics(pg, get, infinity).

join(Peers) ->
    [spawn(net_kernel, connect_node, [Peer]) || Peer <- Peers],
    await_clerks(length(Peers) + 1),
    erpc:multicall(Peers, fun() -> await_clerks(2) end).

%% Without flushing, the peer's process exits at once, as if it were killed.
lose(Peer) ->
    erpc:cast(Peer, erlang, halt, [0, [{flush, false}]]),
    await_clerks(1).

sent() -> lists:sum([Bytes || {_, Port} <- erlang:system_info(dist_ctrl), {ok, [{_, Bytes}]} <- [inet:getstat(Port, [send_oct])]]).

broadcast(Nodes, Users) ->
    {Began, Before, News} = {ms(), sent(), binary:copy(<<0>>, 500)},
    [begin
         [Clerk ! {news, News} || Clerk <- pg:get_members(clerks)],
         [until(fun() -> ask(Node) =:= Round * Users end) || Node <- Nodes]
     end || Round <- lists:seq(1, ?CASTS)],
    [(ms() - Began) / ?CASTS, (sent() - Before) / 1000 / ?CASTS].
