/* SPDX-License-Identifier: Apache-2.0 */
/* phase.c - the only code that changes the state of a child process.  It checks
 * each change against a table.  subprocess/README.md describes the states. */
#include <assert.h>

#include "base/os/locked.h"
#include "subprocess/parent/state.h"

#define PHASE(name)      (1u << HTI_CHILD_PROCESS_##name)
#define RETIREMENT(name) (1u << HTI_RETIREMENT_##name)
#define TENURE(name)     (1u << HTI_TENURE_##name)

void hti_child_process_enter(struct hti_child_process *process,
                             enum hti_child_process_phase phase)
{
    static const unsigned transitions[] = {
        [HTI_CHILD_PROCESS_STARTING] = PHASE(READY) | PHASE(ENDED),
        [HTI_CHILD_PROCESS_READY] =
            PHASE(PREPARING) | PHASE(RETIRED) | PHASE(ENDED),
        [HTI_CHILD_PROCESS_PREPARING] =
            PHASE(PASSED) | PHASE(PROMOTED) | PHASE(RETIRED) | PHASE(ENDED),
        [HTI_CHILD_PROCESS_PASSED] = PHASE(RETIRED) | PHASE(ENDED),
        [HTI_CHILD_PROCESS_PROMOTED] = PHASE(RETIRED) | PHASE(ENDED),
        [HTI_CHILD_PROCESS_RETIRED] = PHASE(DRAINED) | PHASE(ENDED),
        [HTI_CHILD_PROCESS_DRAINED] = PHASE(ENDED),
        [HTI_CHILD_PROCESS_ENDED] = 0,
    };

    HTI_ASSERT_LOCKED(&process->wire.receiving);
    assert((transitions[process->phase] & 1u << phase) != 0);
    process->phase = phase;
}

void hti_child_process_set_retirement(struct hti_child_process *process,
                                      enum hti_retirement retirement)
{
    static const unsigned transitions[] = {
        [HTI_RETIREMENT_NONE] = RETIREMENT(FINISHES) | RETIREMENT(CUTS),
        [HTI_RETIREMENT_FINISHES] = RETIREMENT(STAYS) | RETIREMENT(CUTS),
        [HTI_RETIREMENT_STAYS] = RETIREMENT(FINISHES) | RETIREMENT(CUTS),
        [HTI_RETIREMENT_CUTS] = 0,
    };
    enum hti_retirement old = process->retirement;

    /* The supervisor may force an upgrade just as the agent lets the process
     * stay. */
    do {
        if (old == retirement || old == HTI_RETIREMENT_CUTS) {
            return;
        }
        assert((transitions[old] & 1u << retirement) != 0);
    } while (
        !atomic_compare_exchange_weak(&process->retirement, &old, retirement));
}

void hti_child_process_set_tenure(struct hti_child_process *process,
                                  enum hti_tenure tenure)
{
    static const unsigned transitions[] = {
        [HTI_TENURE_FIRST] = TENURE(FOLLOWS) | TENURE(HOLDS),
        [HTI_TENURE_FOLLOWS] = TENURE(HOLDS),
        [HTI_TENURE_HOLDS] = TENURE(REPLACED),
        [HTI_TENURE_REPLACED] = 0,
    };

    HTI_ASSERT_LOCKED(&process->subprocess->lock);
    assert((transitions[process->tenure] & 1u << tenure) != 0);
    process->tenure = tenure;
}
