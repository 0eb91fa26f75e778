/* SPDX-License-Identifier: Apache-2.0 */
/* A program with a gateway can replace OpenSSL's allocator, because no library
 * uses OpenSSL before main(). */
#include "tests/lib/check.h"

#include <openssl/crypto.h>
#include <stdatomic.h>

#include "tests/gateway/web.h"

static _Atomic unsigned allocations;

static void *counted_malloc(size_t size, const char *, int)
{
    allocations++;
    return malloc(size);
}

static void *plain_realloc(void *block, size_t size, const char *, int)
{
    return realloc(block, size);
}

static void plain_free(void *block, const char *, int)
{
    free(block);
}

TEST(test_the_allocator_can_be_replaced)
{
    struct gate gate = {};

    CHECK(CRYPTO_set_mem_functions(counted_malloc, plain_realloc, plain_free));
    gate_start(&gate, NULL);
    OPENSSL_free(OPENSSL_malloc(1));
    CHECK(allocations > 0);
    gate_stop(&gate);
}

CHECK_MAIN(NULL, NULL)
