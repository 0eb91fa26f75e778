# SPDX-License-Identifier: Apache-2.0
# An Elixir node beside one in C.  README.md says how to start both.

defmodule Calculator do
  @moduledoc "The method Add of examples/calculator, as C calls it."
  use GenServer

  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: :calculator)

  @impl true
  def init(state) do
    :ok = :pg.join("calculators", self())
    {:ok, state}
  end

  @impl true
  def handle_call({:add, %{a: a, b: b}}, _from, state) do
    {:reply, {:ok, %{value: a + b}}, state}
  end
end

defmodule Show do
  @doc "Prints an expression and its value, as iex would."
  defmacro show(expression) do
    quote do
      IO.puts("  iex> " <> unquote(Macro.to_string(expression)))
      tap(unquote(expression), &IO.puts("  " <> inspect(&1)))
    end
  end
end

defmodule Demo do
  import Show

  def run(calc, members) do
    children = [%{id: :pg, start: {:pg, :start_link, []}}, Calculator]
    {:ok, _} = Supervisor.start_link(children, strategy: :rest_for_one)

    IO.puts("The node in C is one of ours, and its actors are servers.")
    true = show(Node.connect(calc))
    [^calc] = show(Node.list())
    {:ok, %{value: 15.0}} = show(GenServer.call({:calculator, calc}, {:add, 10, 5}))
    {:ok, %{value: 42.0}} = show(GenServer.call({:calculator, calc}, {:eval, %{text: "6 * 7"}}))
    {:error, _} = show(GenServer.call({:calculator, calc}, {:div, 1, 0}))

    IO.puts("\nAll calculators are in one group; that of Rust by a proxy on the C node.")
    until(fn -> length(:pg.get_members("calculators")) == members end)
    show(pids = :pg.get_members("calculators"))
    show(Enum.map(pids, &node/1))
    answers = show(Enum.map(pids, &GenServer.call(&1, {:add, %{a: 10, b: 5}})))
    true = Enum.all?(answers, &(&1 == {:ok, %{value: 15}}))

    IO.puts("\nAn actor in C deals sums to all members that it knows, in turn.")
    deal(calc, members)

    IO.puts("\nOurs is killed. Its supervisor starts another, which gets its share.")
    true = show(Process.exit(Process.whereis(:calculator), :kill))
    deal(calc, members)
  end

  defp deal(calc, members) do
    until(fn ->
      answers = for _ <- 1..members, do: GenServer.call({:dealer, calc}, {:add, 0, 0})
      length(for {:ok, _, who} <- answers, uniq: true, do: who) == members
    end)

    for _ <- 1..members do
      {:ok, 15.0, _} = show(GenServer.call({:dealer, calc}, {:add, 10, 5}))
    end
  end

  defp until(ready?) do
    if !ready?.() do
      Process.sleep(10)
      until(ready?)
    end
  end
end

[calc, members] = System.argv()
Demo.run(String.to_atom(calc), String.to_integer(members))
