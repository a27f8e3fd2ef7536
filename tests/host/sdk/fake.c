#include "fake.h"

#include <idl/cluster.h>
#include <string.h>
#include <test/fake_kernel.h>

struct fake fake;
static const struct sending *script;
static uint32_t script_left;

void fake_begin(const struct sending *sendings, uint32_t count)
{
    fake = (struct fake){0};
    script = sendings;
    script_left = count;
}

/* lib/tables/src/keys.c: the newest number gets the answer it got, the next one is done, others are not. */
static err_t tables_append(uint64_t number)
{
    static err_t last_err;
    if (number == fake.last_number && number)
        return last_err;
    if (number != fake.last_number + 1)
        return E_RANGE;
    fake.last_number = number;
    last_err = fake.next_err;
    fake.next_err = E_OK;
    fake.appends += last_err == E_OK;
    return last_err;
}

err_t cluster_append(handle_t service, uint64_t deadline, uint64_t session, uint64_t sequence, const char *key,
                     const void *data, uint32_t data_length, uint64_t *revision_out)
{
    struct sending now = {true, E_OK};
    if (script_left > 0) {
        now = *script++;
        script_left--;
    }
    fake.sendings++;
    the_kernel.now_ns += 1000000;
    err_t err = now.done ? tables_append(sequence) : E_OK;
    return now.answer ? now.answer : err;
}

err_t cluster_session_open(handle_t service, uint64_t deadline, uint64_t *session_out)
{
    *session_out = 7;
    return E_OK;
}

err_t cluster_session_close(handle_t service, uint64_t deadline, uint64_t session)
{
    return session == 7 ? E_OK : E_NO_SESSION;
}

/* ---- locks ---- */

struct fake_locks fake_locks;

static void answered(void)
{
    fake_locks.answers++;
    if (fake_locks.after_answer)
        fake_locks.after_answer();
}

err_t cluster_lock_list(handle_t service, uint64_t deadline, const char *after, char *last_out, void *rows_out,
                        uint32_t rows_room, uint32_t *rows_length_out)
{
    const uint32_t most = CLUSTER_LOCK_LIST_ROWS_MAX / sizeof(struct cluster_lock);
    struct cluster_lock *rows = rows_out;
    uint32_t count = 0;
    strcpy(last_out, after);
    for (uint32_t i = 0; i < fake_locks.lock_count && count < most; i++) {
        if (strcmp(fake_locks.locks[i].name, after) > 0)
            rows[count++] = fake_locks.locks[i];
    }
    if (count)
        strcpy(last_out, rows[count - 1].name);
    *rows_length_out = count * (uint32_t)sizeof rows[0];
    answered();
    return E_OK;
}

err_t cluster_request_list(handle_t service, uint64_t deadline, uint64_t after, handle_t rows_memory,
                           uint64_t rows_offset, uint64_t rows_length, uint32_t *count_out, uint64_t *revision_out)
{
    struct cluster_lock_request *rows = (void *)(memory_at(rows_memory) + rows_offset);
    uint32_t count = 0;
    for (uint32_t i = 0; i < fake_locks.request_count && (count + 1) * sizeof rows[0] <= rows_length; i++) {
        if (fake_locks.requests[i].ticket > after)
            rows[count++] = fake_locks.requests[i];
    }
    *count_out = count;
    *revision_out = fake_locks.revision;
    the_kernel.now_ns += 1000000;
    answered();
    return E_OK;
}
