#include "input.h"

#include <base/compare.h>
#include <errno.h>
#include <os/sync.h>
#include <poll.h>
#include <unistd.h>

static struct {
    struct os_mutex lock;
    struct os_cond changed;
    struct agent_demand demand;
    const struct input_outlet *outlet;
} source;

void input_source_note(struct agent_demand demand)
{
    os_mutex_lock(&source.lock);
    source.demand = demand;
    os_cond_signal(&source.changed);
    os_mutex_unlock(&source.lock);
}

/* Returns how much to read. A demand for an earlier offset than `end` is met by bytes that are on their way. */
static size_t await_demand(uint64_t end)
{
    uint64_t deadline = DEADLINE_NEVER;
    for (;;) {
        os_mutex_lock(&source.lock);
        const struct agent_demand demand = source.demand;
        const uint64_t unread = end - smaller(demand.slowest, end);
        const bool is_wanted = demand.bytes && demand.at == end;
        ASSERT(unread <= INPUT_RING_BYTES);
        if (is_wanted && unread < INPUT_RING_BYTES) {
            os_mutex_unlock(&source.lock);
            return smaller(smaller(demand.bytes, INPUT_BLOCK_BYTES), INPUT_RING_BYTES - unread);
        }
        if (is_wanted && deadline == DEADLINE_NEVER)
            deadline = os_deadline_ms(INPUT_PATIENCE_MS);
        (void)os_cond_wait(&source.changed, &source.lock, deadline);
        os_mutex_unlock(&source.lock);
        if (os_deadline_ms(0) >= deadline) {
            source.outlet->leave_late_readers();
            deadline = DEADLINE_NEVER;
        }
    }
}

static ssize_t read_input(char *to, size_t count)
{
    for (;;) {
        const ssize_t got = read(STDIN_FILENO, to, count);
        if (got >= 0 || (errno != EINTR && errno != EAGAIN))
            return got;
        (void)poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, -1);
    }
}

static void *stream_thread(void *unused)
{
    char *block = resize(NULL, INPUT_BLOCK_BYTES);
    for (uint64_t end = 0;;) {
        const ssize_t got = read_input(block, await_demand(end));
        if (got <= 0) {
            source.outlet->end(got < 0 ? E_IO : E_OK);
            free(block);
            return NULL;
        }
        source.outlet->supply(block, (size_t)got);
        end += (uint64_t)got;
    }
}

void input_source_start(const struct input_outlet *outlet)
{
    source.outlet = outlet;
    steps_start_thread(stream_thread, NULL);
}
