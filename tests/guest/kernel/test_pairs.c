/* Pairs of processes exchange messages on separate CPUs, without the kernel lock, while this one moves and kills them.
 */
#include "guest.h"

enum { PAIRS = 2, ROUNDS = 3000, WHOLE_PROCESS = 1 };

struct pair {
    struct guest_child server, client;
};

static void serve(struct guest_child_page *page)
{
    struct message m = {0};
    handle_t reply = HANDLE_NONE;
    uint64_t badge;
    while (os_reply_recv(reply, page->handles[0], &m, &reply, &badge, DEADLINE_NEVER) == E_OK)
        for (uint32_t i = 0; i < IPC_WORDS_MAX; i++)
            m.words[i] += i;
}

/* Signals after every ROUNDS right answers, and exits with 0 once its server is gone. */
static void ask(struct guest_child_page *page)
{
    for (uint64_t n = 1;; n++) {
        struct message m = {TAG(1, IPC_WORDS_MAX, 0, 0), {n, 2 * n, 3 * n, 4 * n, 5 * n, 6 * n}};
        err_t err = os_call(page->handles[0], &m, DEADLINE_NEVER);
        if (err != E_OK)
            os_exit(WHOLE_PROCESS, err != E_GONE);
        for (uint32_t i = 0; i < IPC_WORDS_MAX; i++)
            if (m.words[i] != (i + 1) * n + i)
                os_exit(WHOLE_PROCESS, 2);
        if (n % ROUNDS == 0)
            os_signal(page->handles[1], 1);
    }
}

static void start(struct pair *p, handle_t progress)
{
    handle_t e = guest_create(OBJECT_ENDPOINT, 0, 0, 0);
    guest_child_create(&p->server, guest.budget, serve);
    guest_child_create(&p->client, guest.budget, ask);
    guest_child_give(&p->server, e, RIGHTS_ALL);
    guest_child_give(&p->client, e, RIGHT_CALL);
    guest_child_give(&p->client, progress, RIGHT_SIGNAL);
    guest_close(e);
    guest_child_start(&p->server);
    guest_child_start(&p->client);
}

static void moved_and_killed(void)
{
    struct pair pairs[PAIRS];
    struct system_info system;
    handle_t progress = guest_create(OBJECT_NOTIFICATION, 0, 0, 0);
    uint64_t bits;
    OK(os_control(guest.system, OP_SYSTEM_INFO, (uint64_t)&system, 0, 0, 0).err);
    for (uint32_t i = 0; i < PAIRS; i++)
        start(&pairs[i], progress);
    for (uint32_t move = 0; move < 12; move++) {
        uint64_t mask = 1ull << (move * 3 / 2 % system.cpus);
        OK(os_control(pairs[move % PAIRS].server.thread, OP_THREAD_AFFINITY, mask, 0, 0, 0).err);
        OK(os_control(pairs[move % PAIRS].client.thread, OP_THREAD_AFFINITY, mask, 0, 0, 0).err);
        OK(os_wait(progress, 1, DEADLINE_NEVER, &bits));
    }
    for (uint32_t i = 0; i < PAIRS; i++) {
        OK(os_control(pairs[i].server.process, OP_PROCESS_KILL, EXIT_KILLED, 9, 0, 0).err);
        guest_child_wait(&pairs[i].server);
        struct process_info end = guest_child_wait(&pairs[i].client);
        CHECK(end.cause == EXIT_EXITED && end.code == 0);
    }
    CHECK(os_control(guest.system, OP_SYSTEM_OBJECTS, OBJECT_REPLY, 0, 0, 0).value == 0);
    guest_close(progress);
}

const struct guest_test guest_tests[] = {{"moved and killed", moved_and_killed}};
const uint32_t guest_test_count = sizeof(guest_tests) / sizeof(guest_tests[0]);
