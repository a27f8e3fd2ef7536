/* What the supervisor keeps for the server's successor. */
#include "machine.h"

#include <idl/supervisor.h>

#define PAIRS 64u

static struct pair {
    uint64_t key;
    handle_t memory, notes;
} pairs[PAIRS];
uint32_t kept_max = PAIRS;

static struct sys_result control(handle_t h, uint32_t op, uint64_t a, uint64_t b)
{
    CHECK_EQUAL(op, OP_BUDGET_INFO);
    return (struct sys_result){E_OK, 0};
}

void supervisor_boot(void)
{
    memset(pairs, 0, sizeof pairs);
    the_kernel.control = control;
}

uint32_t kept_count(void)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < PAIRS; i++)
        if (pairs[i].memory != HANDLE_NONE)
            count++;
    return count;
}

err_t supervisor_lasting_budget(handle_t service, uint64_t deadline, handle_t *budget_out)
{
    return os_create(HANDLE_NONE, OBJECT_BUDGET, 0, 0, 0, budget_out);
}

err_t supervisor_forget(handle_t service, uint64_t deadline, uint64_t key)
{
    for (struct pair *p = pairs; p < pairs + PAIRS; p++) {
        if (p->memory && p->key == key) {
            os_handle_close(p->memory);
            os_handle_close(p->notes);
            *p = (struct pair){0};
            return E_OK;
        }
    }
    return E_NOT_FOUND;
}

err_t supervisor_keep(handle_t service, uint64_t deadline, uint64_t key, handle_t memory, handle_t notes)
{
    (void)supervisor_forget(service, deadline, key);
    for (struct pair *p = pairs; p < pairs + kept_max; p++) {
        if (!p->memory) {
            *p = (struct pair){key, handle_receive(memory), handle_receive(notes)};
            return E_OK;
        }
    }
    return E_FULL;
}

err_t supervisor_kept(handle_t service, uint64_t deadline, uint32_t position, uint32_t *next_out, handle_t *memory_out,
                      handle_t *notes_out)
{
    for (uint32_t i = position; i < PAIRS; i++) {
        if (pairs[i].memory) {
            *next_out = i + 1;
            *memory_out = handle_receive(pairs[i].memory);
            *notes_out = handle_receive(pairs[i].notes);
            return E_OK;
        }
    }
    return E_NOT_FOUND;
}
