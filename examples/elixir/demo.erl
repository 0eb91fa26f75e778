%% SPDX-License-Identifier: Apache-2.0
%% An Erlang node beside one in C: demo.exs in Erlang.
-module(demo).
-export([run/1, init/1, handle_call/3]).

%% Prints an expression and its value, as the shell would.
-define(SHOW(Expression), show(??Expression, Expression)).

%% A supervisor, and a server with the method Add of examples/calculator.
init(supervisor) ->
    Server = {gen_server, start_link, [{local, calculator}, ?MODULE, server, []]},
    {ok, {#{strategy => rest_for_one},
          [#{id => pg, start => {pg, start_link, []}}, #{id => calculator, start => Server}]}};
init(server) ->
    ok = pg:join(<<"calculators">>, self()),
    {ok, none}.

handle_call({add, #{a := A, b := B}}, _From, State) ->
    {reply, {ok, #{value => A + B}}, State}.

run([Name, Count]) ->
    {Calc, Members} = {list_to_atom(Name), list_to_integer(Count)},
    {ok, _} = supervisor:start_link(?MODULE, supervisor),

    io:format("The node in C is one of ours, and its actors are servers.~n"),
    pong = ?SHOW(net_adm:ping(Calc)),
    [Calc] = ?SHOW(nodes()),
    {ok, #{value := 15.0}} = ?SHOW(gen_server:call({calculator, Calc}, {add, 10, 5})),
    #{value := 42.0} = ?SHOW(erpc:call(Calc, calculator, eval, [<<"6*7">>])),
    {error, _} = ?SHOW(gen_server:call({calculator, Calc}, {'div', 1, 0})),

    io:format("~nIts calculator and ours are in one group.~n"),
    until(fun() -> length(pg:get_members(<<"calculators">>)) =:= 2 end),
    ?SHOW([node(P) || P <- pg:get_members(<<"calculators">>)]),

    io:format("~nAn actor in C deals sums to all members that it knows, in turn.~n"),
    deal(Calc, Members),

    io:format("~nOurs is killed. Its supervisor starts another, which gets its share.~n"),
    logger:set_module_level(supervisor, none),
    ?SHOW(exit(whereis(calculator), kill)),
    deal(Calc, Members),
    halt().

deal(Calc, Members) ->
    Turns = lists:seq(1, Members),
    until(fun() ->
        Answers = [gen_server:call({dealer, Calc}, {add, 0, 0}) || _ <- Turns],
        length(lists:usort([Who || {ok, _, Who} <- Answers])) =:= Members
    end),
    [{ok, 15.0, _} = ?SHOW(gen_server:call({dealer, Calc}, {add, 10, 5})) || _ <- Turns].

until(IsReady) ->
    IsReady() orelse begin timer:sleep(10), until(IsReady) end.

show(Tokens, Value) ->
    io:format("  > ~s.~n  ~p~n", [string:replace(Tokens, " ", "", all), Value]),
    Value.
