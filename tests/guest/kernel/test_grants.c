/* Timed grants, and the copies into new pages that run without the kernel lock. */
#include "guest.h"

#include <abi/hardware_clock.h>
#include <abi/timed_grants.h>
#include <os/pager.h>

#define FILE_BYTES (32 * PAGE_BYTES)
#define ROUNDS     300u

static handle_t payer, endpoint;
static uint8_t block[FILE_BYTES];
static struct guest_thread server;
static volatile bool is_over;

/* A request is a cache and the two deadlines. A cache of 0 ends the server. */
static void serve(void *unused, struct ipc_buffer *ipc)
{
    for (uint64_t cache = 1; cache;) {
        struct message m = {0};
        handle_t reply;
        uint64_t badge;
        OK(os_recv(endpoint, &m, &reply, &badge, DEADLINE_NEVER));
        cache = m.words[0];
        const struct sys_result lent =
            os_control(reply, (enum control_op)OP_REPLY_GRANT_TIMED, cache, m.words[1], m.words[2], 0);
        OK(os_reply(reply, &(struct message){TAG(E_OK, 1, 0, 0), {lent.err ? 0 : lent.value}}));
    }
}

static uint64_t borrow(handle_t cache, uint64_t deadline, uint64_t hardware_s)
{
    struct message m = {TAG(1, 3, 0, 0), {cache, deadline, hardware_s}};
    OK(os_call(endpoint, &m, hang_deadline()));
    return m.words[0];
}

static err_t read_lent(uint64_t ticket)
{
    uint8_t byte = 0;
    const struct sys_result r = os_syscall(SYS_memory_rw, ticket, 0, (uint64_t)&byte, 1, IPC_READ_TIMED, 0);
    CHECK(r.err || (r.value == 1 && byte == 42));
    return r.err;
}

static void begin(void)
{
    OK(os_create(guest.root, OBJECT_BUDGET, UINT64_MAX, 1, BUDGET_BY_USE, &payer));
    endpoint = guest_create(OBJECT_ENDPOINT, 0, 0, 0);
    guest_thread_start(&server, 0, serve, NULL);
    for (uint64_t i = 0; i < FILE_BYTES; i++)
        block[i] = 42;
}

static void end(void)
{
    CHECK_EQ(borrow(HANDLE_NONE, 0, 0), 0);
    guest_thread_join(&server);
    guest_close(endpoint);
    CHECK_EQ(guest_used(payer), 0);
    OK(os_control(payer, OP_BUDGET_DESTROY, 0, 0, 0, 0).err);
    guest_close(payer);
}

static handle_t new_cache(void)
{
    handle_t cache = HANDLE_NONE;
    OK(os_cache_create(payer, FILE_BYTES, MEMORY_FILE, &cache));
    OK(os_cache_supply(cache, 0, block, FILE_BYTES, false));
    return cache;
}

static void expect_none(void *ticket, struct ipc_buffer *ipc)
{
    CHECK_EQ(read_lent(*(uint64_t *)ticket), E_BAD_HANDLE);
}

static void a_ticket_ends_with_a_recall(void)
{
    struct guest_thread other;
    begin();
    const handle_t cache = new_cache();
    uint64_t first = borrow(cache, DEADLINE_NEVER, 0);
    OK(read_lent(first));
    CHECK_EQ(borrow(cache, DEADLINE_NEVER, 0), first);
    guest_thread_start(&other, 1, expect_none, &first);
    guest_thread_join(&other);
    OK(os_control(cache, OP_MEMORY_RECALL, 0, 0, 0, 0).err);
    CHECK_EQ(read_lent(first), E_BAD_HANDLE);
    const uint64_t second = borrow(cache, DEADLINE_NEVER, 0);
    OK(read_lent(second));
    CHECK_EQ(read_lent(first), E_BAD_HANDLE);
    guest_close(cache);
    CHECK_EQ(read_lent(second), E_BAD_HANDLE);
    end();
}

static void either_clock_ends_a_grant(void)
{
    begin();
    const handle_t cache = new_cache();
    const uint64_t hardware_s = os_syscall(SYS_clock, CLOCK_ID_HARDWARE_S, 0, 0, 0, 0, 0).value;
    const uint64_t ticket = borrow(cache, now() + 3600 * SECOND, hardware_s + 3600);
    OK(read_lent(ticket));
    CHECK_EQ(read_lent(borrow(cache, now(), hardware_s + 3600)), E_BAD_HANDLE);
    CHECK_EQ(read_lent(borrow(cache, DEADLINE_NEVER, hardware_s)), E_BAD_HANDLE);
    CHECK_EQ(borrow(cache, DEADLINE_NEVER, 0), ticket);
    OK(read_lent(ticket));
    guest_close(cache);
    end();
}

static void a_grant_in_use_stays(void)
{
    handle_t caches[2 * TIMED_GRANTS_MAX];
    uint64_t tickets[2 * TIMED_GRANTS_MAX];
    begin();
    for (uint32_t i = 0; i < 2 * TIMED_GRANTS_MAX; i++) {
        caches[i] = new_cache();
        tickets[i] = borrow(caches[i], DEADLINE_NEVER, 0);
        OK(read_lent(tickets[0]));
    }
    for (uint32_t i = 1; i < 2 * TIMED_GRANTS_MAX; i++)
        CHECK_EQ(read_lent(tickets[i]), i > TIMED_GRANTS_MAX ? E_OK : E_BAD_HANDLE);
    for (uint32_t i = 0; i < 2 * TIMED_GRANTS_MAX; i++)
        guest_close(caches[i]);
    end();
}

/* ---- races ---- */

static handle_t raced;

static void write_file(void *unused, struct ipc_buffer *ipc)
{
    for (uint64_t done; !is_over; os_syscall(SYS_yield, 0, 0, 0, 0, 0, 0))
        (void)os_memory_rw(raced, 0, block, FILE_BYTES, IPC_LEND_OUT, &done);
}

static void supply_cache(void *unused, struct ipc_buffer *ipc)
{
    for (; !is_over; os_syscall(SYS_yield, 0, 0, 0, 0, 0, 0))
        (void)os_cache_supply(raced, 0, block, FILE_BYTES, false);
}

/* No page lies beyond the end after a truncation, and each is empty or whole. */
static void race_with_truncation(void (*fill)(void *, struct ipc_buffer *))
{
    struct guest_thread writers[2];
    is_over = false;
    for (uint32_t i = 0; i < 2; i++)
        guest_thread_start(&writers[i], 1 + i, fill, NULL);
    for (uint32_t round = 0; round < ROUNDS; round++) {
        struct memory_info info;
        uint8_t last = 0;
        OK(os_control(raced, OP_MEMORY_RESIZE, PAGE_BYTES, 0, 0, 0).err);
        OK(os_control(raced, OP_MEMORY_INFO, (uint64_t)&info, 0, 0, 0).err);
        CHECK(info.resident_bytes <= PAGE_BYTES);
        OK(os_control(raced, OP_MEMORY_RESIZE, FILE_BYTES, 0, 0, 0).err);
        os_syscall(SYS_yield, 0, 0, 0, 0, 0, 0);
        (void)os_cache_read(raced, round % 32 * PAGE_BYTES + PAGE_BYTES - 1, &last, 1);
        CHECK(last == 0 || last == 42);
    }
    is_over = true;
    for (uint32_t i = 0; i < 2; i++)
        guest_thread_join(&writers[i]);
    guest_close(raced);
}

static void new_pages_race_with_truncation(void)
{
    begin();
    OK(os_create(payer, OBJECT_MEMORY, FILE_BYTES, MEMORY_SHARED | MEMORY_FILE, 0, &raced));
    race_with_truncation(write_file);
    raced = new_cache();
    race_with_truncation(supply_cache);
    end();
}

const struct guest_test guest_tests[] = {
    {"a ticket ends with a recall", a_ticket_ends_with_a_recall},
    {"either clock ends a grant", either_clock_ends_a_grant},
    {"a grant in use stays", a_grant_in_use_stays},
    {"new pages race with truncation", new_pages_race_with_truncation},
};
const uint32_t guest_test_count = sizeof(guest_tests) / sizeof(guest_tests[0]);
