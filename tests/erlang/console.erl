%% SPDX-License-Identifier: Apache-2.0
%% Evaluates the expressions on standard input in one process, which keeps its
%% variables, and answers each batch with one line.  They call the functions of
%% this module without its name.  It is also the gen_server `server'.
-module(console).
-compile([export_all, nowarn_export_all]).

-define(LIMIT, 60000).

start() ->
    spawn(fun() ->
        process_flag(trap_exit, true),
        register(console, self()),
        {ok, _} = gen_server:start({local, server}, ?MODULE, 0, []),
        {ok, _} = pg:start(pg),
        loop(erl_eval:new_bindings())
    end).

loop(Bindings) ->
    case io:parse_erl_exprs('') of
        {ok, Exprs, _} -> loop(eval(Exprs, ok, Bindings));
        {error, Error, _} -> io:format("error ~0p~n", [Error]), loop(Bindings);
        _ -> halt()
    end.

eval([], Value, Bindings) ->
    io:format("ok ~0P~n", [Value, 30]),
    Bindings;
eval([Expr | Rest], _, Bindings) ->
    try erl_eval:expr(Expr, Bindings, {value, fun(F, A) -> apply(?MODULE, F, A) end}) of
        {value, Value, More} -> eval(Rest, Value, More)
    catch _:Why ->
        io:format("error ~0P in ~ts~n", [Why, 30, lists:join(" ", string:lexemes(erl_pp:expr(Expr), " \n"))]),
        Bindings
    end.

%% ---- for the scenarios

call(To, Request) -> gen_server:call(To, Request, ?LIMIT).

%% The reason with which a call exits.
exits(To, Request) ->
    try call(To, Request) of Reply -> {answered, Reply} catch exit:{Why, _} -> Why end.

next() -> receive Message -> Message after ?LIMIT -> nothing_came end.

%% What has come by the time that an actor has answered.
mail(After) ->
    call(After, count),
    element(2, process_info(self(), messages)).

down(Monitor) -> receive {'DOWN', Monitor, _, _, Why} -> Why after ?LIMIT -> nothing_came end.

until(Want, Fun) -> until(Want, Fun, erlang:monotonic_time(millisecond) + ?LIMIT).

until(Want, Fun, End) ->
    case {Fun(), erlang:monotonic_time(millisecond) > End} of
        {Want, _} -> ok;
        {Got, true} -> error({still, Got});
        _ -> timer:sleep(1), until(Want, Fun, End)
    end.

%% A process that ends with the reason that it is sent.
idle() -> spawn(fun() -> receive Why -> exit(Why) end end).

new(Agent) -> call(Agent, {spawn, <<>>}).

%% The address of a name of this node, as C writes it.
at(Name) -> iolist_to_binary([atom_to_list(node()), $:, Name]).

%% Another pid of the node of Pid.
forge(Pid, Number) ->
    Size = byte_size(term_to_binary(Pid)) - 12,
    <<Head:Size/binary, _:64, Creation:32>> = term_to_binary(Pid),
    binary_to_term(<<Head/binary, Number:32, (Number bsr 32):32, Creation:32>>).

%% The encoding of Term, without the version, with each of its bits flipped.
flips(Term) ->
    <<131, Bytes/binary>> = term_to_binary(Term),
    Bits = bit_size(Bytes),
    [<<(binary:decode_unsigned(Bytes) bxor (1 bsl N)):Bits>> || N <- lists:seq(0, Bits - 1)].

closure(X) -> fun() -> X end.

casts(_, _, 0) -> ok;
casts(To, Message, N) -> gen_server:cast(To, Message), casts(To, Message, N - 1).

random_term(Depth) ->
    Some = fun() -> [random_term(Depth - 1) || _ <- lists:seq(2, rand:uniform(5))] end,
    case rand:uniform(case Depth of 0 -> 6; _ -> 10 end) of
        1 -> rand:uniform(300) - 20;
        2 -> (rand:uniform(3) - 2) * (1 bsl rand:uniform(140)) + rand:uniform(3) - 2;
        3 -> rand:normal() * math:pow(10, rand:uniform(60) - 30);
        4 -> list_to_atom([$a, rand:uniform(1 bsl rand:uniform(14)) - 1]);
        5 -> rand:bytes(rand:uniform(4) - 1);
        6 -> rand:uniform(2) =:= 1;
        7 -> Some();
        8 -> list_to_tuple(Some());
        9 -> maps:from_list([{Key, random_term(0)} || Key <- Some()]);
        10 -> Some() ++ random_term(0)
    end.

parse(Text) ->
    {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list([Text, "."])),
    {ok, Term} = erl_parse:parse_term(Tokens),
    Term.

%% Has what was logged so far written.
flush_log() ->
    _ = sys:get_state(logger_proxy),
    ok = logger_std_h:filesync(default).

%% ---- the server, which answers the measured requests as the agent does

init(Count) -> {ok, Count}.

handle_call({echo, X}, _, N) -> {reply, X, N};
handle_call(count, _, N) -> {reply, N, N};
handle_call({add, M}, _, N) -> {reply, {ok, N + M}, N + M};
handle_call({remind, #{due_ms := Ms}}, _, N) -> {reply, {ok, #{n => Ms + 1}}, N};
handle_call({time_calls, To, Count}, _, N) ->
    Request = {echo, <<0:512>>},
    Times = [time_call(To, Request) || _ <- lists:seq(1, Count)],
    {reply, lists:nth(Count div 2 + 1, lists:sort(Times)) / 1000, N};
handle_call({time_spawns, Node, Count}, _, N) ->
    Times = lists:nthtail(1000, [time_spawn(Node) || _ <- lists:seq(1, 1000 + Count)]),
    {reply, lists:nth(Count div 2 + 1, lists:sort(Times)) / 1000, N};
handle_call({group, <<>>, Group, count}, _, N) -> {reply, length(pg:get_members(Group)), N};
handle_call({group, <<>>, Group, crowd, Count}, _, N) ->
    {reply, pg:join(Group, [idle() || _ <- lists:seq(1, Count)]), N};
handle_call(Other, _, N) -> {reply, {other, Other}, N}.

handle_cast({data, _}, N) -> {noreply, N + 1};
handle_cast(Other, N) -> console ! {cast, Other}, {noreply, N}.

%% The child gets 64 bytes, and ends at once, as in bench/spawn.c.
time_spawn(Node) ->
    Began = erlang:monotonic_time(nanosecond),
    Request = spawn_request(Node, erlang, byte_size, [<<0:512>>], []),
    receive {spawn_reply, Request, ok, _} -> erlang:monotonic_time(nanosecond) - Began end.

time_call(To, Request) ->
    Began = erlang:monotonic_time(nanosecond),
    call(To, Request),
    erlang:monotonic_time(nanosecond) - Began.
