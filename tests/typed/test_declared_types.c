/* SPDX-License-Identifier: Apache-2.0 */
/* test_declared_types.c - which descriptions get the types of
 * ht_service_declare_type().  tests/system/message_scenarios.py has the JSON.
 */
#include <hardtack/service.h>

#include "tests/lib/check.h"
#include "typed/describe.h"

typedef Hardtack__Admin__Description Description;
typedef ProtobufCMessageDescriptor Type;

static struct hti_arena *memory;

static Type type_named(const char *name)
{
    return (Type){.magic = PROTOBUF_C__MESSAGE_DESCRIPTOR_MAGIC, .name = name};
}

static Description describe(const char *name, ht_err wanted)
{
    Description types = HARDTACK__ADMIN__DESCRIPTION__INIT;
    const Type type = type_named(name);

    CHECK_ERR(hti_admin_describe_message(memory, &type, &types), wanted);
    return types;
}

/* The descriptors end with this function, as those of a plugin may. */
static void declare_outer(void)
{
    char *name = strdup("Outer");
    const Type inner = type_named("Inner");
    const ProtobufCFieldDescriptor field = {.name = "inner",
                                            .id = 1,
                                            .label = PROTOBUF_C_LABEL_NONE,
                                            .type = PROTOBUF_C_TYPE_MESSAGE,
                                            .descriptor = &inner};
    Type outer = type_named(name);

    outer.fields = &field;
    outer.n_fields = 1;
    CHECK_OK(ht_service_declare_type(&outer));
    memset(name, 'x', strlen(name));
    free(name);
}

static ht_err declare(const char *name)
{
    const Type type = type_named(name);

    return ht_service_declare_type(&type);
}

static void only_an_any_brings_them(void)
{
    Description types;

    declare_outer();
    CHECK_OK(declare("Outer"));
    assert_int_equal(describe("Plain", HT_OK).n_messages, 1);
    types = describe(HTI_ANY, HT_OK);
    assert_int_equal(types.n_messages, 3);
    CHECK(hti_described(&types, "Outer")->declared);
    assert_int_equal(hti_described(&types, "Outer")->n_fields, 1);
    CHECK(!hti_described(&types, "Inner")->declared);

    CHECK_OK(declare("Inner"));
    CHECK(!hti_described(&types, "Inner")->declared);
    types = describe(HTI_ANY, HT_OK);
    CHECK(types.n_messages == 3 && hti_described(&types, "Inner")->declared);
}

static void ignore(void *, const Type *)
{
}

static void a_stored_schema_has_no_declared_types(void)
{
    Description types = HARDTACK__ADMIN__DESCRIPTION__INIT;
    const Type any = type_named(HTI_ANY), *root = &any;

    CHECK_OK(hti_admin_describe_stored(memory, NULL, &root, 1, ignore, NULL,
                                       &types));
    assert_int_equal(types.n_messages, 1);
}

static void they_count_towards_the_limit(void)
{
    char name[16];

    for (size_t i = describe(HTI_ANY, HT_OK).n_messages; i < 4096; i++) {
        (void)snprintf(name, sizeof(name), "T%zu", i);
        CHECK_OK(declare(name));
    }
    assert_int_equal(describe(HTI_ANY, HT_OK).n_messages, 4096);
    CHECK_OK(declare("Last"));
    assert_string_equal(describe(HTI_ANY, HT_ETOOBIG).error, "HT_ETOOBIG");
    assert_int_equal(describe("Plain", HT_OK).n_messages, 1);
    CHECK_ERR(declare("OneTooMany"), HT_ETOOBIG);
    CHECK_OK(declare("Last"));
}

/* This is one test, because declarations last as long as the process. */
TEST(test_declarations)
{
    memory = hti_arena_new(SIZE_MAX);
    only_an_any_brings_them();
    a_stored_schema_has_no_declared_types();
    they_count_towards_the_limit();
    hti_arena_free(memory);
}

TEST(test_a_type_needs_a_name)
{
    CHECK_ERR(ht_service_declare_type(NULL), HT_EINVAL);
    CHECK_ERR(declare(NULL), HT_EINVAL);
}

CHECK_MAIN(NULL, NULL)
