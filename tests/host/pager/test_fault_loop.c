/* The test plays the kernel's queue of faults. A fault's offset says how many milliseconds its page takes. */
#include <os/pager.h>
#include <pager/fault_loop.h>
#include <test/check.h>
#include <test/fake_kernel.h>

#define FAULTS_MAX 64u
#define UNREADABLE 7u /* such a fault fails */

enum outcome { WAITING, SERVED, FAILED };

static struct world {
    struct fault_loop loop;
    uint64_t delays_ms[FAULTS_MAX];
    enum outcome outcomes[FAULTS_MAX];
    unsigned raised, taken, repeats, threads_left, interrupts;
    bool is_gone;
} world;

struct sys_result __wrap_os_control(handle_t h, uint32_t op, uint64_t to, uint64_t id, uint64_t has_failed, uint64_t d);
struct sys_result __wrap_os_control(handle_t h, uint32_t op, uint64_t to, uint64_t id, uint64_t has_failed, uint64_t d)
{
    CHECK_EQUAL(op, OP_BUDGET_NEXT_FAULT);
    if (id == ALL_FAULTS) {
        world.repeats++;
    } else if (id) {
        CHECK_EQUAL(world.outcomes[id - 1], WAITING);
        world.outcomes[id - 1] = has_failed ? FAILED : SERVED;
    }
    if (id && world.interrupts) {
        world.interrupts--;
        return (struct sys_result){E_INTERRUPTED, 0};
    }
    while (world.taken == world.raised && !world.is_gone)
        (void)wait_on(&world, DEADLINE_NEVER);
    if (world.is_gone)
        return (struct sys_result){E_GONE, 0};
    *(struct page_fault *)to = (struct page_fault){.id = world.taken + 1, .offset = world.delays_ms[world.taken]};
    world.taken++;
    return (struct sys_result){E_OK, 0};
}

static err_t serve(struct fault_loop *loop, const struct page_fault *fault)
{
    sleep_ms(fault->offset);
    return fault->offset == UNREADABLE ? E_IO : E_OK;
}

static void *run_thread(void *run)
{
    ((void (*)(void *))run)(&world.loop);
    return NULL;
}

static err_t start_thread(void (*run)(void *), void *argument)
{
    if (!world.threads_left)
        return E_NO_MEMORY;
    world.threads_left--;
    thread_create(run_thread, (void *)run, true);
    return E_OK;
}

static err_t begin(unsigned threads)
{
    world = (struct world){.loop = {.serve = serve, .start_thread = start_thread}, .threads_left = threads};
    return fault_loop_start(&world.loop, 1);
}

static void end(void)
{
    sleep_ms(10000);
    for (unsigned i = 0; i < world.raised; i++)
        CHECK_EQUAL(world.outcomes[i], world.delays_ms[i] == UNREADABLE ? FAILED : SERVED);
    CHECK_EQUAL(world.repeats, 1);
    world.is_gone = true;
    wake(&world);
    sleep_ms(1);
    CHECK_EQUAL(world.loop.threads, 0);
}

static void raise_fault(uint64_t delay_ms)
{
    world.delays_ms[world.raised++] = delay_ms;
    wake(&world);
    sleep_ms(1);
}

static void test_a_slow_fault_delays_no_other(void)
{
    CHECK_EQUAL(begin(100), E_OK);
    raise_fault(1000);
    CHECK_EQUAL(fault_loop_start(&world.loop, 1), E_OK);
    for (unsigned i = 1; i < 10; i++) {
        raise_fault(0);
        CHECK(world.outcomes[0] == WAITING && world.outcomes[i] == SERVED);
    }
    CHECK_EQUAL(world.loop.threads, 3);
    end();
}

static void test_threads_are_limited(void)
{
    CHECK_EQUAL(begin(100), E_OK);
    while (world.raised < FAULTS_MAX)
        raise_fault(1000);
    CHECK_EQUAL(world.taken, FAULT_THREADS_MAX);
    end();
}

static void test_one_thread_outlasts_failures_and_interrupts(void)
{
    CHECK_EQUAL(begin(0), E_NO_MEMORY);
    world.threads_left = 1;
    world.interrupts = 2;
    CHECK_EQUAL(fault_loop_start(&world.loop, 1), E_OK);
    raise_fault(UNREADABLE);
    raise_fault(5);
    end();
}

int main(void)
{
    RUN(test_a_slow_fault_delays_no_other);
    RUN(test_threads_are_limited);
    RUN(test_one_thread_outlasts_failures_and_interrupts);
    return 0;
}
