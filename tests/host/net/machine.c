/* Runs the server's thread and the NIC around each call of the test. */
#include "machine.h"

#include <base/assert.h>
#include <os/startup.h>

#define HANG_MS      600000
#define BOOT_REAL_NS 1798761600000000000ull

__typeof__(os_call) __wrap_os_call;

uint64_t machine_budget_bytes = 8 << 20;
static struct ipc_call *background[HANDLES_MAX];
static uint32_t background_count;
static err_t background_result;
static struct peer_shared *peer_rings;

static err_t finish(struct ipc_call *call, struct message *answer_out)
{
    const err_t err = ipc_finish(call, answer_out, DEADLINE_POLL);
    ASSERT(err != E_DROPPED); /* the server drops no caller that still waits */
    return err;
}

static void collect_answers(void)
{
    struct message answer;
    for (uint32_t i = background_count; i-- > 0;) {
        if (!ipc_has_ended(background[i]))
            continue;
        ASSERT(finish(background[i], &answer) == E_OK);
        background_result = TAG_OP(answer.tag);
        background[i] = background[--background_count];
    }
}

static void settle(void)
{
    do {
        while (threads_next_ns() <= the_kernel.now_ns)
            sleep_ms(0);
    } while (nic_transmit() || path_deliver());
    collect_answers();
}

/* Moves the clock to the server's timer or the next packet, or to `limit_ns` if that comes first. */
static void advance(uint64_t limit_ns)
{
    const uint64_t timer_ns = threads_next_ns() < path_next_ns() ? threads_next_ns() : path_next_ns();
    (void)wait_on(NULL, timer_ns < limit_ns ? timer_ns : limit_ns);
    settle();
}

void machine_run(uint64_t ms)
{
    settle();
    for (const uint64_t end_ns = os_deadline_ms(ms); the_kernel.now_ns < end_ns;)
        advance(end_ns);
}

void machine_cancel_calls(void)
{
    while (background_count)
        (void)finish(background[--background_count], &(struct message){0});
    settle();
}

err_t machine_background_result(void)
{
    settle();
    return background_result;
}

err_t __wrap_os_call(handle_t endpoint, struct message *m, uint64_t deadline)
{
    const uint64_t hang_ns = os_deadline_ms(HANG_MS);
    ASSERT(!thread_is_servers());
    struct ipc_call *call = ipc_begin(endpoint, m);
    for (settle(); !ipc_has_ended(call) && the_kernel.now_ns < deadline; advance(deadline))
        ASSERT(the_kernel.now_ns < hang_ns);
    if (ipc_has_ended(call) || deadline != IN_BACKGROUND)
        return finish(call, m);
    ipc_detach(call);
    background[background_count++] = call;
    background_result = E_AGAIN;
    return E_TIMED_OUT;
}

uint64_t machine_take_bits(handle_t notification)
{
    uint64_t bits;
    (void)os_wait(notification, UINT64_MAX, DEADLINE_POLL, &bits);
    return bits;
}

struct peer_shared *machine_peer_rings(void)
{
    return peer_rings;
}

static struct sys_result control(handle_t h, uint32_t op, uint64_t a, uint64_t b)
{
    if (op == OP_BUDGET_INFO)
        *(struct budget_info *)a = (struct budget_info){.limit_bytes = machine_budget_bytes};
    else if (op == OP_SYSTEM_ATTACH_PEER)
        peer_rings = (struct peer_shared *)memory_at((handle_t)a);
    else
        return (struct sys_result){E_NOT_SUPPORTED, 0};
    return (struct sys_result){E_OK, 0};
}

static void *run_server(void *unused)
{
    os_main(os_startup());
}

handle_t machine_start(const char *const *settings)
{
    the_kernel.calendar_ns = BOOT_REAL_NS;
    the_kernel.level = FILE_LEVEL + 1;
    the_kernel.control = control;
    os_startup_set(STARTUP_BUDGET, handle_new(OBJECT_BUDGET, NULL, NULL));
    os_startup_set(STARTUP_SYSTEM, handle_new(OBJECT_SYSTEM, NULL, NULL));
    startup_set_environment(settings);
    thread_create(run_server, NULL, true);
    settle();
    return process_endpoint;
}
