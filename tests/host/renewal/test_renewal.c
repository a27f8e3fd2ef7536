/* The renewal of trees on 1,000 mocked nodes. Threads are real, and a period passes when the test says so. */
#include "private.h"

#include <idl/control.h>
#include <os/memory.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/sync.h>
#include <os/syscall.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <test/check.h>

enum { NODES = 1000, TREES_PER_NODE = 128, ON_ONE_NODE = 5000, TREES = NODES * TREES_PER_NODE + ON_ONE_NODE };

static struct tree {
    uint32_t node, renewals;
    bool has_ended;
} trees[TREES + 1]; /* by handle */
static uint32_t tree_count, silent_node;
static struct startup startup = {.process_id = 1};
static bool lacks_threads;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t ticked = PTHREAD_COND_INITIALIZER, settled = PTHREAD_COND_INITIALIZER;
static uint32_t threads, waiting, ticks;

// clang-format off
const struct startup *os_startup(void) { return &startup; }
uint64_t os_deadline_ms(uint64_t ms) { return ms; }
void os_mutex_lock(struct os_mutex *m) { CHECK(!m->state++); }
void os_mutex_unlock(struct os_mutex *m) { m->state--; }
void os_thread_detach(struct os_thread *thread) {}
struct os_thread *os_self(void) { static struct os_thread self; return &self; }
struct sys_result os_control(handle_t h, enum control_op op, uint64_t a, uint64_t b, uint64_t c, uint64_t d) { return (struct sys_result){0}; }
// clang-format on

err_t os_pages(uint64_t bytes, void **at_out)
{
    *at_out = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    return E_OK;
}

static void await_tick(void)
{
    pthread_mutex_lock(&lock);
    if (++waiting == threads)
        pthread_cond_signal(&settled);
    for (const uint32_t seen = ticks; ticks == seen;)
        pthread_cond_wait(&ticked, &lock);
    pthread_mutex_unlock(&lock);
}

err_t os_futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline)
{
    await_tick();
    return E_TIMED_OUT;
}

err_t control_renew(handle_t control, uint64_t deadline)
{
    if (trees[control].node == silent_node) {
        await_tick();
        return E_TIMED_OUT;
    }
    trees[control].renewals++;
    return trees[control].has_ended ? E_GONE : E_OK;
}

struct start {
    void (*entry)(void *);
    void *argument;
};

static void *run_thread(void *context)
{
    struct start *start = context;
    start->entry(start->argument);
    free(start);
    pthread_mutex_lock(&lock);
    if (waiting == --threads)
        pthread_cond_signal(&settled);
    pthread_mutex_unlock(&lock);
    return NULL;
}

err_t os_thread_create(void (*entry)(void *), void *argument, uint64_t stack_bytes, uint32_t priority,
                       struct os_thread **thread_out)
{
    pthread_t id;
    if (lacks_threads)
        return E_NO_MEMORY;
    struct start *start = malloc(sizeof *start);
    *start = (struct start){entry, argument};
    *thread_out = os_self();
    pthread_mutex_lock(&lock);
    threads++;
    pthread_mutex_unlock(&lock);
    CHECK(!pthread_create(&id, NULL, run_thread, start) && !pthread_detach(id));
    return E_OK;
}

/* Returns when all threads wait again. */
static void pass_period(void)
{
    pthread_mutex_lock(&lock);
    while (waiting < threads)
        pthread_cond_wait(&settled, &lock);
    waiting = 0;
    ticks++;
    pthread_cond_broadcast(&ticked);
    while (waiting < threads)
        pthread_cond_wait(&settled, &lock);
    pthread_mutex_unlock(&lock);
}

static void add_trees(uint32_t node, uint32_t count)
{
    while (count--) {
        trees[++tree_count].node = node;
        CHECK_EQUAL(renewal_add(node, tree_count), E_OK);
    }
}

static void test_a_silent_node_delays_no_other(void)
{
    for (uint32_t node = 1; node <= NODES; node++)
        add_trees(node, TREES_PER_NODE);
    add_trees(NODES, ON_ONE_NODE);
    silent_node = 500;
    pass_period();
    pass_period();
    for (uint32_t i = 1; i <= TREES; i++)
        CHECK_EQUAL(trees[i].renewals, trees[i].node == silent_node ? 0 : 2);
}

static void test_the_threads_end_with_their_trees(void)
{
    silent_node = 0;
    for (uint32_t i = 1; i < TREES; i++)
        trees[i].has_ended = true;
    pass_period();
    pass_period();
    CHECK_EQUAL(threads, 1);
    CHECK_EQUAL(trees[1].renewals, 3);
    CHECK_EQUAL(trees[TREES].renewals, 4);
}

static void test_a_node_gets_a_thread_again(void)
{
    trees[1] = (struct tree){.node = 1};
    lacks_threads = true;
    CHECK_EQUAL(renewal_add(1, 1), E_NO_MEMORY);
    lacks_threads = false;
    CHECK_EQUAL(renewal_add(1, 1), E_OK);
    pass_period();
    CHECK_EQUAL(trees[1].renewals, 1);
}

int main(void)
{
    test_a_silent_node_delays_no_other();
    test_the_threads_end_with_their_trees();
    test_a_node_gets_a_thread_again();
    return 0;
}
