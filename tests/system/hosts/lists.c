/* SPDX-License-Identifier: Apache-2.0 */
/* lists.c - prints whether the free lists are on, before and after a node has
 * started.  With OWN_FREE, it replaces free() as a program that wipes secrets
 * does. */
#include <hardtack.h>
#include <string.h>

#include "base/data/free_lists.h"
#include "must.h"

#ifdef OWN_FREE
void glibc_free(void *block) __asm__("__libc_free");

void free(void *block)
{
    if (block != NULL) {
        explicit_bzero(block, malloc_usable_size(block));
    }
    glibc_free(block);
}
#endif

int main(void)
{
    const ht_config config = {
        .name = "lists", .cookie_file = "cookie", .fast_kdf = true};
    const bool was_on = hti_free_lists()->is_on;
    ht_node *node;

    MUST(ht_node_start(&config, &node) == HT_OK);
    printf("%d %d\n", was_on, hti_free_lists()->is_on);
    ht_node_free(node);
    return 0;
}
