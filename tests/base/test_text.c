/* SPDX-License-Identifier: Apache-2.0 */
/* The functions of text.h must give the same results as snprintf(). */
#include <stdio.h>

#include "base/text/text.h"
#include "tests/lib/check.h"

TEST(test_numbers)
{
    char digits[HTI_DECIMAL_BYTES];

    assert_string_equal(hti_decimal(digits, 0), "0");
    assert_string_equal(hti_decimal(digits, 9), "9");
    assert_string_equal(hti_decimal(digits, 1200), "1200");
    assert_string_equal(hti_decimal(digits, UINT64_MAX),
                        "18446744073709551615");
}

TEST(test_a_text_is_truncated_to_fit_its_buffer)
{
    char got[16], want[16];

    for (size_t room = 1; room <= sizeof(got); room++) {
        memset(got, '#', sizeof(got));
        memset(want, '#', sizeof(want));
        assert_int_equal(HTI_CONCAT(got, room, "one", "", "%s", "/three"),
                         snprintf(want, room, "%s", "one%s/three"));
        assert_memory_equal(got, want, sizeof(got));
    }
}

CHECK_MAIN(NULL, NULL)
