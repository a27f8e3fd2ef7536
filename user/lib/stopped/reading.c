#include <base/vector.h>
#include <stopped/reading.h>

#include <abi/guest.h>
#include <abi/held_locks.h>
#include <stdlib.h>
#include <unistd.h>

#define SETTLE_POLLS   1000
#define SETTLE_POLL_US 1000

void *grow(void *array, size_t count, size_t element_bytes)
{
    array = vector_block_with_room(array, element_bytes, count, 1, realloc);
    require(array ? E_OK : E_NO_MEMORY);
    return array;
}

/* A busy thread may not have left its CPU yet. It has once its CPU time no longer grows. If it keeps running, it is in
 * a long system call, and its registers are saved too. */
static err_t read_settled(size_t index, struct captured_thread *t, int *polls)
{
    err_t err = peek_thread(index, t);
    while (!err && t->position == THREAD_IS_BUSY) {
        const uint64_t before_ns = t->cpu_ns;
        err = peek_thread(index, t);
        if (err || t->cpu_ns == before_ns || ++*polls > SETTLE_POLLS)
            break;
        usleep(SETTLE_POLL_US);
    }
    return err;
}

static err_t read_one(bool is_linux, size_t index, struct captured_thread *t, int *polls)
{
    const err_t err = read_settled(index, t, polls);
    if (!err && is_linux && t->host_ip && !t->in_guest)
        (void)peek(t->ipc_address + GUEST_STATE_OFFSET, &t->registers, sizeof t->registers);
    return err;
}

err_t thread_read(bool is_linux, size_t index, struct captured_thread *out)
{
    return read_one(is_linux, index, out, &(int){0});
}

err_t threads_read(bool is_linux, struct captured_thread **threads_out, size_t *count_out)
{
    struct captured_thread t;
    int polls = 0;
    err_t err;
    *threads_out = NULL;
    for (*count_out = 0;; ++*count_out) {
        err = read_one(is_linux, *count_out, &t, &polls);
        if (err)
            break;
        *threads_out = grow(*threads_out, *count_out, sizeof t);
        (*threads_out)[*count_out] = t;
    }
    return err == E_NOT_FOUND ? E_OK : err;
}

bool thread_is_programs(const struct captured_thread *t, bool is_linux)
{
    return is_linux ? t->host_ip : t->has_registers;
}

/* A thread of an SDK program gets its id only when it needs one. */
uint32_t thread_id(const struct captured_thread *threads, size_t index, uint32_t pid)
{
    struct held_locks held = {0};
    (void)peek(threads[index].ipc_address + HELD_LOCKS_OFFSET, &held, sizeof held);
    if (held.owner)
        return (uint32_t)held.owner;
    return index ? (uint32_t)index : pid;
}
