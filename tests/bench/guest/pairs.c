/* Round trips per second of one pair of processes, and of two independent pairs on two CPUs. */
#include "guest.h"

enum { PAIRS_MAX = 2, ROUNDS = 200000 };

static void serve(struct guest_child_page *page)
{
    struct message m = {0};
    handle_t reply = HANDLE_NONE;
    uint64_t badge;
    for (uint32_t i = 0; i < ROUNDS; i++)
        os_reply_recv(reply, page->handles[0], &m, &reply, &badge, DEADLINE_NEVER);
    os_reply(reply, &m);
}

static void ask(struct guest_child_page *page)
{
    struct message m = {.tag = TAG(1, 4, 0, 0)};
    for (uint32_t i = 0; i < ROUNDS; i++)
        os_call(page->handles[0], &m, DEADLINE_NEVER);
}

static void measure(uint32_t pairs)
{
    struct guest_child children[PAIRS_MAX][2];
    const uint64_t began = now();
    for (uint32_t cpu = 0; cpu < pairs; cpu++) {
        handle_t e = guest_create(OBJECT_ENDPOINT, 0, 0, 0);
        for (uint32_t side = 0; side < 2; side++) {
            struct guest_child *c = &children[cpu][side];
            guest_child_create(c, guest.budget, side ? ask : serve);
            guest_child_give(c, e, RIGHTS_ALL);
            guest_child_start(c);
            OK(os_control(c->thread, OP_THREAD_AFFINITY, 1u << cpu, 0, 0, 0).err);
        }
        guest_close(e);
    }
    for (uint32_t i = 0; i < 2 * pairs; i++)
        guest_child_wait(&children[i / 2][i % 2]);
    say("{\"pairs\": %u, \"per_s\": %llu}", pairs, (unsigned long long)(SECOND * ROUNDS * pairs / (now() - began)));
}

static void scaling(void)
{
    for (uint32_t pairs = 1; pairs <= PAIRS_MAX; pairs++)
        measure(pairs);
}

const struct guest_test guest_tests[] = {{"scaling", scaling}};
const uint32_t guest_test_count = sizeof(guest_tests) / sizeof(guest_tests[0]);
