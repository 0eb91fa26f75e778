/* SPDX-License-Identifier: Apache-2.0 */
/* no_sanitizer.c - stands in for the thread sanitizer's library.  Seeds then
 * run several times faster, but races are not found. */
#define DEFINE_EMPTY(name)                                                     \
    void __tsan_##name(void);                                                  \
    void __tsan_##name(void)                                                   \
    {                                                                          \
    }

#define DEFINE_ACCESSES(name)                                                  \
    DEFINE_EMPTY(name##1)                                                      \
    DEFINE_EMPTY(name##2)                                                      \
    DEFINE_EMPTY(name##4)                                                      \
    DEFINE_EMPTY(name##8)                                                      \
    DEFINE_EMPTY(name##16)                                                     \
    DEFINE_EMPTY(name##_range)

DEFINE_ACCESSES(read)
DEFINE_ACCESSES(write)
DEFINE_EMPTY(init)
DEFINE_EMPTY(func_entry)
DEFINE_EMPTY(func_exit)
DEFINE_EMPTY(atomic_signal_fence)
DEFINE_EMPTY(create_fiber)
DEFINE_EMPTY(destroy_fiber)
DEFINE_EMPTY(switch_to_fiber)
DEFINE_EMPTY(get_current_fiber)
