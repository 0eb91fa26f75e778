// SPDX-License-Identifier: Apache-2.0
// calculator.cc - a server whose actor is an instance of a C++ class.
#include <hardtack.hpp>

#include "calculator.pb-c.h"

struct Calculator {
    void div(const Calc__Operands &in, ht::reply<Calc__Result> reply)
    {
        if (in.b == 0)
            throw ht::error(HT_EREFUSED, "division by zero");
        Calc__Result out = CALC__RESULT__INIT;
        out.value = in.a / in.b;
        reply(out);
    }
};

int main()
{
    Calc__Calculator_Service service = {CALC__CALCULATOR__BASE_INIT};
    service.div = ht::method<&Calculator::div>;
    ht::node node("calculator.conf");
    // The supervisor creates a new Calculator whenever the actor ends.
    ht_child_spec child = {};
    child.actor.name = "calculator";
    child.actor.behavior = ht::behavior<Calculator>(service);
    ht_supervisor_spec supervisor = {};
    supervisor.children = &child;
    supervisor.children_count = 1;
    ht::check(ht_supervisor_start(node, &supervisor, nullptr));
    node.run();
}
