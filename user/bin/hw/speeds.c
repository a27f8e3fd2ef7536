/* hw test: the speeds that only real hardware can tell. Each is the best of many batches, so other work disturbs it
 * little. */
#include "checks.h"

#include <os/log.h>
#include <os/startup.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { BUSY_NS = 50000000 }; /* long enough for a processor to raise its clock */
enum { ADDITIONS = 1 << 18, ADDITIONS_IN_A_ROW = 64, CALLS = 200 };

#define COPY_BYTES_MAX (1ull << 30) /* more than any cache */

struct area {
    uint8_t *at;
    uint64_t bytes;
};

struct echo {
    handle_t endpoint;
    err_t error;
};

static uint64_t best_ns(void (*batch)(void *), void *context)
{
    uint64_t best = UINT64_MAX;
    for (const uint64_t first = now_ns(); best == UINT64_MAX || now_ns() - first < BUSY_NS;) {
        const uint64_t start = now_ns();
        batch(context);
        const uint64_t taken = now_ns() - start + 1; /* never 0 */
        if (taken < best)
            best = taken;
    }
    return best;
}

/* Each addition needs the one before, and so takes one cycle. Some processors would fold additions of a constant. */
static void add_in_chain(void *unused)
{
    uint64_t a = now_ns(), b = a;
    for (uint32_t i = 0; i < ADDITIONS / ADDITIONS_IN_A_ROW; i++)
        __asm__ volatile(".rept %c2; add %0, %1; add %1, %0; .endr" : "+r"(a), "+r"(b) : "i"(ADDITIONS_IN_A_ROW / 2));
}

static uint64_t clock_mhz(void)
{
    return ADDITIONS * 1000ull / best_ns(add_in_chain, NULL);
}

void measure_clocks(const struct system_info *system)
{
    uint64_t slowest = UINT64_MAX, fastest = 0;
    for (uint32_t cpu = 0; cpu < system->cpus; cpu++) {
        move_to(cpu);
        const uint64_t mhz = clock_mhz();
        if (mhz < slowest)
            slowest = mhz;
        if (mhz > fastest)
            fastest = mhz;
    }
    move_freely();
    measured("clock", "slowest", slowest, "MHz");
    measured("clock", "fastest", fastest, "MHz");
}

static void copy_upwards(void *context)
{
    const struct area *from = context;
    memcpy(from->at + from->bytes, from->at, from->bytes);
}

void measure_memory(void *at, uint64_t bytes)
{
    struct area half = {at, bytes / 2 < COPY_BYTES_MAX ? bytes / 2 : COPY_BYTES_MAX};
    measured("memory", "copy", half.bytes * 1000 / best_ns(copy_upwards, &half), "MB/s");
}

/* The process ends when the last handle of its caller is closed. */
static _Noreturn void answer_calls(handle_t endpoint)
{
    struct message m = {0};
    handle_t reply = HANDLE_NONE;
    uint64_t badge;
    move_to(0);
    while (os_reply_recv(reply, endpoint, &m, &reply, &badge, DEADLINE_NEVER) == E_OK && reply)
        m.tag = 0;
    _exit(0);
}

static void make_calls(void *context)
{
    struct echo *echo = context;
    for (uint32_t i = 0; i < CALLS && !echo->error; i++)
        echo->error = os_call(echo->endpoint, &(struct message){0}, DEADLINE_NEVER);
}

static void time_calls(struct echo *echo)
{
    move_to(0);
    const uint64_t mhz = clock_mhz(), ns = best_ns(make_calls, echo);
    move_freely();
    if (!echo->error)
        measured("ipc", "round_trip", ns * mhz / 1000 / CALLS, "cycles");
}

void measure_ipc(void)
{
    handle_t server = HANDLE_NONE;
    struct echo echo = {.error = os_create(os_budget(), OBJECT_ENDPOINT, 0, 0, 0, &server)};
    if (!echo.error)
        echo.error = os_handle_mint(server, 1, RIGHT_CALL, &echo.endpoint);
    const pid_t child = echo.error ? -1 : fork();
    if (child == 0) {
        os_handle_close(echo.endpoint);
        answer_calls(server);
    }
    os_handle_close(server);
    if (child > 0)
        time_calls(&echo);
    os_handle_close(echo.endpoint);
    if (child > 0)
        waitpid(child, NULL, 0);
    if (child < 0 || echo.error)
        report("ipc", SKIPPED, "%s", echo.error ? os_error_text(echo.error) : "cannot start a second process");
}
