# SPDX-License-Identifier: Apache-2.0
"""Wrong pointers and the entity functions of 0.13.0 do not compile, in any standard, and the right forms do."""
import os
import re
import subprocess

from harness import LIMIT_S, ROOT, contains, equal, named_scenario

BANK = """syntax = "proto3";
package bank;
service Account { rpc Pay(Book) returns (Book); }
message Book { string owner = 1; repeated int32 debits = 2; }
message Keys { }
"""
HEAD = """#include <hardtack.h>
#include <hardtack/jobs.h>
#include "bank.pb-ht.h"
#define PARAMETERS ht_actor *self, Bank__Account_Service *service, Bank__Book *book, ht_entity_message *post, ht_job *job, void *call
#define USED (void)self, (void)service, (void)book, (void)post, (void)job, (void)call
"""
RIGHT = (
    "Bank__Book *own = bank__book__change(); const Bank__Book *seen = bank__book__state(); (void)own, (void)seen",
    'ht_fail(call, HT_EREFUSED, "no")',
    'ht_fail(NULL, HT_EREFUSED, "no")',
    "bank__account__pay__reply(call, book)",
    "ht_service_reply(call, &book->base)",
    "(void)ht_service_call(call)",
    "ht_message_free(book), ht_message_free(&book->base), ht_message_free(call), ht_message_free(NULL)",
    "ht_message_free(bank__keys__unpack(NULL, 0, NULL))",
    'for (ht_err err = ht_message_set(book, &book->owner, "ann"); err != HT_OK;) break',
    "ht_err err = ht_message_merge(book, book); err = ht_message_remove(book, &book->debits, 0); (void)err",
    "void (*f)(void *) = ht_message_free; void (*g)(void *, ht_err, const char *) = ht_fail; (void)f, (void)g",
    "ht_err err = ht_entity_post(post); err = bank__account__pay__post(post, book); (void)err",
)
WITH_NULLPTR = ('ht_fail(nullptr, HT_EREFUSED, "no"), ht_message_free(nullptr)',)
WRONG = (
    "Bank__Keys *wrong = bank__book__change(); (void)wrong",
    "const Bank__Keys *wrong = bank__book__state(); (void)wrong",
    "bank__book__state()->n_debits = 0",
    'ht_fail(self, HT_EREFUSED, "no")',
    'ht_fail(service, HT_EREFUSED, "no")',
    "bank__account__pay__reply(service, book)",
    "ht_service_reply(self, &book->base)",
    "(void)ht_service_call(self)",
    "ht_message_free(&book)",
    "(void)!ht_message_merge(&book, book)",
    '(void)!ht_message_set(&book, &book->owner, "ann")',
    "(void)!ht_message_remove(&book, &book->debits, 0)",
)
# Each function with which a program of 0.13.0 could change an entity, whose failed calls now discard their changes.
OLD = (
    "(void)ht_entity_state(self)",
    "(void)ht_entity_change(self)",
    "ht_entity_forget(self)",
    "(void)!ht_entity_post(self, post)",
    '(void)!ht_entity_unpost(self, "name")',
    '(void)!ht_entity_publish(self, "group", "Method", book)',
    '(void)!ht_entity_put_row(self, "key", ht_spawn_args(self))',
    '(void)!ht_entity_put_message(self, "key", &book->base)',
    '(void)!ht_entity_delete_row(self, "key")',
    '(void)!ht_entity_clear_rows(self, "prefix")',
    "(void)!ht_job_cancel_post(self, job)",
    "(void)!bank__account__pay__post(self, post, book)",
    "(void)!bank__account__pay__enqueue_post(self, job, book)",
)


def compile_all(scene, compiler, statements, *flags):
    """Compiles each statement in a function on a line of its own.  Returns those that the compiler mentions, and its output."""
    lines = [f"void f{i}(PARAMETERS) {{ USED; {statement}; }}" for i, statement in enumerate(statements)]
    scene.write("main.c", HEAD + "\n".join(lines) + "\n")
    done = subprocess.run([*compiler.split(), "-fsyntax-only", *flags, "-I.", f"-I{ROOT}/include", f"-I{scene.build}", "main.c"],
                          cwd=scene.dir, env={**os.environ, "LC_ALL": "C"}, capture_output=True, text=True, timeout=10 * LIMIT_S, check=False)
    numbers = {int(number) - HEAD.count("\n") - 1 for number in re.findall(r"main\.c:(\d+):", done.stderr)}
    return [statement for i, statement in enumerate(statements) if i in numbers], done.stderr


@named_scenario("pointers_in_c17", "cc -std=c17", ())
@named_scenario("pointers_in_c23", "cc -std=c23", WITH_NULLPTR)
@named_scenario("pointers_in_cpp17", "c++ -x c++ -std=c++17", WITH_NULLPTR)
def only_the_right_pointers_compile(scene, compiler, more):
    scene.write("bank.proto", BANK)
    subprocess.run(["protoc", f"--plugin={ROOT}/cmake/protoc-gen-hardtack", "--hardtack_out=.", "bank.proto"], cwd=scene.dir, check=True)
    equal(compile_all(scene, compiler, RIGHT + more, "-Wall", "-Wextra", "-Wpedantic", "-Wshadow", "-Wconversion", "-Werror"), ([], ""))
    refused, said = compile_all(scene, compiler, WRONG + OLD)
    equal(refused, list(WRONG + OLD))
    equal(re.findall(r".*warning:.*", said), [])
    for advice in "shop__items__state()", "shop__items__change()", "ht_entity_commit()", "NAME.pb-ht.h":
        contains(said, advice)
