/* SPDX-License-Identifier: Apache-2.0 */
/* JSON as users write it is loaded, and keeps its numbers. */
#include "tests/lib/check.h"

#include "typed/json/json_load.h"

/* Checks the text as it is written again, or the reason of its refusal. */
static void gives(const char *text, const char *want)
{
    json_error_t error;
    json_t *value = hti_json_load(text, strlen(text), 0, &error);
    char *again = value != NULL ? hti_json_dump(value) : NULL;

    if (strstr(again != NULL ? again : error.text, want) == NULL) {
        fail_msg("%s gives %s", text, again != NULL ? again : error.text);
    }
    free(again);
    json_decref(value);
}

TEST(test_large_integers)
{
    gives("[9223372036854775807, 9223372036854775808, 18446744073709551615]",
          "[9223372036854775807,9223372036854775808,18446744073709551615]");
    gives("[100000000000000000000, -10000000000000000000]", "[1e20,-1e19]");
    gives("[\"18446744073709551615\\\\u0000\", 18446744073709551615]",
          "[\"18446744073709551615\\\\u0000\",18446744073709551615]");
    gives("{18446744073709551615: 1}", "string or '}' expected");
}

TEST(test_numbers_keep_their_values)
{
    gives("[9007199254740993.0, -900719925474099.3e1, 1844674407370955161.5E1]",
          "[9007199254740993,-9007199254740993,18446744073709551615]");
    gives("[-0, -0.0, 0, 1e18, 2.5, \"-0\"]", "[-0.0,-0.0,0,1e18,2.5,\"-0\"]");
    gives("[-0, 09007199254740993.0]", "invalid token");
}

TEST(test_invisible_characters)
{
    gives("\ufeff[\u00a01,\u200b\"a\u00a0\"]", "[1,\"a\u00a0\"]");
}

TEST(test_refusals_name_the_cause)
{
    gives("\xff\xfe[", "UTF-16");
    gives("[\"caf\xe9\"]", "not in UTF-8");
    gives("[\u201ca\u201d]", "curved quote");
    gives("\ufeff[\"a\\u0000\"]", "C would cut it");
}

CHECK_MAIN(NULL, NULL)
