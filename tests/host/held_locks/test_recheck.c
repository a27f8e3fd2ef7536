/* After its tables were replaced, the kernel looks up its locks in slices. Until it has seen all of them, a renewed
 * lease covers none. The test plays the node and its tables. */
#include "cluster.h"

#include <stdlib.h>
#include <test/check.h>

enum { SLICES = 4, LOCKS = SLICES * TABLES_SLICE_ROWS - 1, OLD_LEASE_NS = 100, NEW_LEASE_NS = 900 };

struct cluster cluster;
static struct held locks[LOCKS + 1]; /* by ticket and fence */
static bool is_gone[LOCKS + 1], is_superseded;
static uint32_t lookups;
static uint64_t now_ns;

/* ---- the kernel ---- */

void unreached(void); /* see rules.mk */
void unreached(void)
{
    abort();
}

void kernel_lock(void) {}
void kernel_unlock(void) {}
void arch_irq_restore(uint64_t flags) {}
void budget_each_process(void (*visit)(struct process *p)) {}
void trees_lease_uncertain(bool uncertain) {}
void klog_event(enum log_event event, enum log_severity severity, const char *format, ...) {}
bool trees_leased(void)
{
    return false;
}
uint64_t arch_irq_save(void)
{
    return 0;
}
uint64_t time_now_ns(void)
{
    return now_ns;
}

/* ---- the node ---- */

struct tables *node_tables(struct node *n)
{
    return (struct tables *)is_gone; /* the kernel only passes it on */
}
bool node_superseded(const struct node *n)
{
    return is_superseded;
}
uint64_t node_lease_until(const struct node *n)
{
    return NEW_LEASE_NS;
}
bool tables_request(const struct tables *t, uint64_t ticket, struct tables_request_view *view)
{
    lookups++;
    return !is_gone[ticket];
}

/* ---- the tests ---- */

/* The lease has run out, and the holders are frozen. */
static void begin(void)
{
    cluster = (struct cluster){.lease_until_ns = OLD_LEASE_NS, .frozen = true};
    now_ns = OLD_LEASE_NS + 1;
    lookups = 0;
    is_superseded = false;
    memset(is_gone, 0, sizeof is_gone);
    for (uint64_t i = 1; i <= LOCKS; i++) {
        struct held *h = &locks[i];
        *h = (struct held){.number = tree_number(i), .ticket = i, .fence.value = i};
        h->by_fence = (struct tree_node){.name = h->number.bytes, .name_bytes = sizeof h->number};
        list_init(&h->waiters);
        tree_insert(&cluster.held, &h->by_fence);
        tree_mark(&cluster.held, &h->by_fence, true);
    }
}

static void test_holders_stay_frozen_until_the_last_slice(void)
{
    begin();
    is_gone[1] = is_gone[TABLES_SLICE_ROWS + 1] = is_gone[LOCKS] = true;
    cluster_held_recheck();
    for (uint32_t slices = 1; slices < SLICES; slices++) {
        CHECK_EQUAL(lookups, slices * TABLES_SLICE_ROWS);
        CHECK(cluster.frozen && cluster.lease_until_ns == OLD_LEASE_NS && !locks[LOCKS].over);
        CHECK(cluster_held_deadline() != DEADLINE_NEVER);
        cluster_held_run();
    }
    CHECK(lookups == LOCKS && !cluster.frozen && cluster.lease_until_ns == NEW_LEASE_NS);
    for (uint32_t i = 1; i <= LOCKS; i++)
        CHECK_EQUAL(locks[i].over, is_gone[i] ? E_STALE_FENCE : E_OK);
    cluster_held_run();
    CHECK(lookups == LOCKS && cluster_held_deadline() == NEW_LEASE_NS);
}

static void test_newer_tables_start_the_check_again(void)
{
    begin();
    cluster_held_recheck();
    cluster_held_run();
    is_gone[1] = true;
    cluster_held_recheck();
    for (uint32_t slices = 1; slices < SLICES; slices++)
        cluster_held_run();
    CHECK(locks[1].over == E_STALE_FENCE && cluster.held.count == LOCKS - 1 && !cluster.frozen);
}

static void test_a_superseded_node_loses_all_its_locks_in_slices(void)
{
    begin();
    is_superseded = true;
    for (uint32_t slices = 0; slices < SLICES; slices++) {
        CHECK(cluster.held.count == LOCKS - slices * TABLES_SLICE_ROWS && cluster.frozen);
        cluster_held_run();
    }
    CHECK_EQUAL(cluster.held.count, 0);
}

int main(void)
{
    RUN(test_holders_stay_frozen_until_the_last_slice);
    RUN(test_newer_tables_start_the_check_again);
    RUN(test_a_superseded_node_loses_all_its_locks_in_slices);
    return 0;
}
