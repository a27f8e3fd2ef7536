/* The pins of 1,000 mocked nodes, in virtual time. */
#include "pin.c"

#include <fcntl.h>
#include <test/check.h>

enum { NODES = 1000, RANKS = 128, CALLS_PER_S = 4 };

static struct node {
    struct pin pin;
    uint64_t lease;
    uint32_t attempts;
} nodes[NODES + 1];
static uint32_t self;
static uint64_t now_ns = 1;
static bool is_full, lacks_quorum;

// clang-format off
uint64_t os_clock(enum clock_id clock) { return now_ns; }
uint64_t os_deadline_ms(uint64_t ms) { return now_ns + ms * NS_PER_MS; }
handle_t os_startup_handle(uint32_t slot) { return 1; }
err_t cluster_status(handle_t c, uint64_t d, void *out, uint32_t room, uint32_t *bytes) { ((struct cluster_status *)out)->node = self; return E_OK; }
// clang-format on

err_t cluster_lock_list(handle_t cluster, uint64_t deadline, const char *after, char *last_out, void *rows_out,
                        uint32_t rows_room, uint32_t *bytes_out)
{
    struct cluster_lock *row = rows_out;
    *row = (struct cluster_lock){.fence = nodes[self].lease, .holders = 1};
    sprintf(row->name, FILE_LEASE_PREFIX "%u", self);
    CHECK(strcmp(after, row->name) < 0);
    *bytes_out = row->fence ? sizeof *row : 0;
    return lacks_quorum ? E_TIMED_OUT : E_OK;
}

/* A number that the host has not opened, so that closing it does nothing. */
int image_pin(uint32_t store, const char *hash)
{
    nodes[self].attempts++;
    return is_full ? -1 : 1 << 30;
}

static void keep_all(void)
{
    for (self = 1; self <= NODES; self++)
        pin_keep(&nodes[self].pin, OWNER_ADMIN, "hash");
}

/* Returns the attempts to take a pin. */
static uint32_t run_for(uint32_t seconds)
{
    uint32_t attempts = 0;
    for (uint32_t i = 0; i < seconds * CALLS_PER_S; i++, now_ns += NS_PER_S / CALLS_PER_S)
        keep_all();
    for (uint32_t node = 1; node <= NODES; node++) {
        attempts += nodes[node].attempts;
        nodes[node].attempts = 0;
    }
    return attempts;
}

static void start_job(void)
{
    for (uint32_t node = 1; node <= NODES; node++) {
        pin_release(&nodes[node].pin);
        nodes[node].lease = node;
    }
    for (uint32_t rank = 0; rank < RANKS; rank++)
        keep_all();
}

static void test_a_pin_is_taken_again_only_after_a_loss(void)
{
    start_job();
    CHECK_EQUAL(run_for(600), NODES);
    lacks_quorum = true;
    CHECK_EQUAL(run_for(60), 0);
    lacks_quorum = false;
    nodes[10].lease = nodes[NODES].lease = 2 * NODES;
    CHECK_EQUAL(run_for(60), 2);
    nodes[7].lease = 0; /* a loss could go unnoticed */
    CHECK_EQUAL(run_for(60), 6);
}

static void test_failed_attempts_become_rare(void)
{
    is_full = true;
    start_job();
    CHECK_EQUAL(run_for(64), 7 * NODES);
    CHECK_EQUAL(run_for(640), 10 * NODES);
    is_full = false;
    CHECK_EQUAL(run_for(128), NODES);
}

int main(void)
{
    for (uint32_t node = 1; node <= NODES; node++)
        nodes[node].pin.fd = -1;
    test_a_pin_is_taken_again_only_after_a_loss();
    test_failed_attempts_become_rare();
    return 0;
}
