/* What the candidates for the cluster address cost the leader. The nodes take turns on one simulated clock. */
#include "server.h"

#include <stdlib.h>
#include <string.h>
#include <test/check.h>
#include <time.h>

#define LOCK      CLUSTER_ADDRESS_PREFIX "10.0.0.100"
#define SECOND_NS 1000000000ull

enum { NODES = 1000, WATCHED_S = 3 * NODES };

__typeof__(nanosleep) __wrap_nanosleep;

static uint64_t now_ns;
static uint32_t reads;
static struct cluster_lock locks[] = {{.holders = 1, .waiters = 100, .name = CLUSTER_ADDRESS_PREFIX "10.0.0.10"},
                                      {.holders = 1, .waiters = 7, .name = LOCK}};

int __wrap_nanosleep(const struct timespec *duration, struct timespec *rest)
{
    now_ns += (uint64_t)duration->tv_sec * SECOND_NS + (uint64_t)duration->tv_nsec;
    return 0;
}

uint64_t shoal_now_ns(void)
{
    return now_ns;
}

uint64_t os_deadline_ms(uint64_t ms)
{
    return now_ns + ms * 1000000;
}

handle_t shoal_cluster(void)
{
    return 1;
}

err_t cluster_lock_list(handle_t service, uint64_t deadline, const char *after, char *last_out, void *rows_out,
                        uint32_t rows_room, uint32_t *rows_length_out)
{
    reads++;
    memcpy(rows_out, locks, sizeof locks);
    *rows_length_out = sizeof locks;
    return E_OK;
}

static void test_a_small_cluster_waits_in_line_without_a_read(void)
{
    CHECK(line_has_place(LOCK, &(struct cluster_status){.nodes_known = 8}) && !reads && !now_ns);
}

static void test_nodes_that_boot_together_spread_their_reads(void)
{
    static uint32_t reads_in_second[WATCHED_S + NODES + 2];
    for (uint32_t node = 0; node < NODES; node++) {
        const struct cluster_status status = {.nodes_known = NODES, .boot_id = {(uint64_t)random()}};
        for (now_ns = 0; now_ns < WATCHED_S * SECOND_NS; now_ns += SECOND_NS) {
            CHECK(!line_has_place(LOCK, &status));
            reads_in_second[now_ns / SECOND_NS]++;
        }
    }
    CHECK(reads <= WATCHED_S + NODES);
    for (uint32_t second = 0, quiet_s = 0; second < WATCHED_S; second++) {
        quiet_s = reads_in_second[second] ? 0 : quiet_s + 1;
        CHECK(reads_in_second[second] < 10 && quiet_s < 15);
    }
}

static void test_a_free_place_is_taken(void)
{
    const struct cluster_status status = {.nodes_known = NODES};
    locks[1].waiters--;
    CHECK(line_has_place(LOCK, &status) && line_has_place(CLUSTER_ADDRESS_PREFIX "10.0.0.1", &status));
}

int main(void)
{
    RUN(test_a_small_cluster_waits_in_line_without_a_read);
    RUN(test_nodes_that_boot_together_spread_their_reads);
    RUN(test_a_free_place_is_taken);
    return 0;
}
