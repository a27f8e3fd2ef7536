/* The breadth of it: each kind of object does what it is for. */
#include "guest.h"

#include <abi/log_event.h>
#include <abi/log_severity.h>

static void clocks_run(void)
{
    uint64_t a = now(), b = now();
    CHECK(b >= a);
    CHECK(os_clock(CLOCK_ID_THREAD_NS) > 0);
    CHECK_EQ(os_syscall(SYS_clock, 99, 0, 0, 0, 0, 0).err, E_INVALID);
    CHECK_EQ(os_syscall(SYS_COUNT, 0, 0, 0, 0, 0, 0).err, E_BAD_SYSCALL);
    CHECK_EQ(os_syscall(UINT64_MAX, 0, 0, 0, 0, 0, 0).err, E_BAD_SYSCALL);
    os_yield();
}

static void handles_and_rights(void)
{
    handle_t n = guest_create(OBJECT_NOTIFICATION, 0, 0, 0), signal_only, copy;
    struct handle_info info;
    OK(os_handle_info(n, &info));
    CHECK_EQ(info.type, OBJECT_NOTIFICATION);
    CHECK_EQ(info.rights, RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO | RIGHT_SIGNAL | RIGHT_WAIT);
    CHECK_EQ(info.refs, 1);
    OK(os_handle_dup(n, RIGHT_SIGNAL, &signal_only));
    OK(os_signal(signal_only, 4));
    uint64_t bits;
    CHECK_EQ(os_wait(signal_only, 4, DEADLINE_POLL, &bits), E_NO_RIGHT);
    CHECK_EQ(os_handle_dup(signal_only, RIGHTS_ALL, &copy), E_NO_RIGHT);
    CHECK_EQ(os_handle_info(signal_only, &info), E_NO_RIGHT);
    OK(os_wait(n, 4, DEADLINE_POLL, &bits));
    CHECK_EQ(bits, 4);
    CHECK_EQ(os_wait(n, 4, DEADLINE_POLL, &bits), E_TIMED_OUT);
    guest_close(signal_only);
    CHECK_EQ(os_signal(signal_only, 1), E_BAD_HANDLE); /* its generation is over */
    guest_close(n);
}

static void wait_with_deadline(void)
{
    handle_t n = guest_create(OBJECT_NOTIFICATION, 0, 0, 0);
    uint64_t bits, start = now();
    CHECK_EQ(os_wait(n, 1, start + 20 * MS, &bits), E_TIMED_OUT);
    CHECK(now() >= start + 20 * MS);
    OK(os_control(n, OP_NOTIFICATION_TIMER, now() + 10 * MS, 2, 0, 0).err);
    OK(os_wait(n, 2, hang_deadline(), &bits));
    CHECK_EQ(bits, 2);
    const uint64_t due = now() + 10 * MS;
    OK(os_control(n, OP_NOTIFICATION_TIMER, due, 2, 0, 0).err);
    OK(os_control(n, OP_NOTIFICATION_TIMER, 0, 0, 0, 0).err);
    if (now() >= due) /* the timer may have fired before it was cancelled */
        os_wait(n, 2, DEADLINE_POLL, &bits);
    CHECK_EQ(os_wait(n, 2, now() + 30 * MS, &bits), E_TIMED_OUT);
    guest_close(n);
}

static void memory_is_paid_and_zero(void)
{
    uint64_t before = guest_used(guest.budget);
    handle_t m = guest_create(OBJECT_MEMORY, 1 << 20, 0, 0);
    CHECK(guest_used(guest.budget) >= before + (1 << 20));
    uint64_t *words = guest_map(m, 1 << 20, VM_READ | VM_WRITE);
    for (uint32_t i = 0; i < (1 << 20) / 8; i += 512)
        CHECK_EQ(words[i], 0);
    words[0] = 42;
    uint64_t done, value = 0;
    OK(os_memory_rw(m, 0, &value, sizeof(value), IPC_LEND_IN, &done));
    CHECK_EQ(done, sizeof(value));
    CHECK_EQ(value, 42);
    value = 43;
    OK(os_memory_rw(m, 8, &value, sizeof(value), IPC_LEND_OUT, &done));
    CHECK_EQ(words[1], 43);
    guest_unmap(words, 1 << 20);
    guest_close(m);
    CHECK_EQ(guest_used(guest.budget), before);
}

static volatile uint32_t thread_ran;
static void set_ran(void *argument, struct ipc_buffer *ipc)
{
    thread_ran = (uint32_t)(uint64_t)argument;
}

static void a_thread_runs(void)
{
    struct guest_thread t;
    thread_ran = 0;
    guest_thread_start(&t, 0, set_ran, (void *)7);
    guest_thread_join(&t);
    CHECK_EQ(thread_ran, 7);
}

/* Answers every call with the sum of its words until it gets op 0xffff. */
static void sum_server(void *argument, struct ipc_buffer *ipc)
{
    handle_t endpoint = (handle_t)(uint64_t)argument, reply = HANDLE_NONE;
    struct message m = {0};
    uint64_t badge;
    while (os_reply_recv(reply, endpoint, &m, &reply, &badge, DEADLINE_NEVER) == E_OK) {
        bool last = TAG_OP(m.tag) == 0xffff;
        for (uint32_t i = 1; i < IPC_WORDS_MAX; i++)
            m.words[0] += m.words[i];
        m.words[1] = badge;
        m.tag = TAG(E_OK, 2, 0, 0);
        if (last) {
            os_reply(reply, &m);
            return;
        }
    }
}

static void call_and_answer(void)
{
    struct guest_thread t;
    handle_t e = guest_create(OBJECT_ENDPOINT, 0, 0, 0), badged;
    guest_thread_start(&t, 0, sum_server, (void *)(uint64_t)e);
    for (uint64_t i = 0; i < 1000; i++) {
        struct message m = {TAG(1, 6, 0, 0), {i, 1, 2, 3, 4, 5}};
        OK(os_call(e, &m, DEADLINE_NEVER));
        CHECK_EQ(m.tag, TAG(E_OK, 2, 0, 0));
        CHECK_EQ(m.words[0], i + 15);
        CHECK_EQ(m.words[1], 0);
    }
    OK(os_handle_mint(e, 77, RIGHTS_ALL, &badged));
    struct message m = {TAG(0xffff, 1, 0, 0), {5}};
    OK(os_call(badged, &m, hang_deadline()));
    CHECK_EQ(m.words[1], 77);
    guest_thread_join(&t);
    guest_close(badged);
    guest_close(e);
}

static void child_adds(struct guest_child_page *page)
{
    page->values[1] = page->values[0] + 1;
    os_exit(1, 23);
}

static void a_process_runs(void)
{
    struct guest_child c;
    guest_child_create(&c, guest.budget, child_adds);
    struct guest_child_page *page = c.page;
    page->values[0] = 41;
    guest_child_start(&c);
    uint64_t bits;
    OK(os_wait(c.ended, 1, hang_deadline(), &bits));
    CHECK_EQ(page->values[1], 42);
    OK(os_signal(c.ended, 1));
    struct process_info info = guest_child_wait(&c);
    CHECK_EQ(info.cause, EXIT_EXITED);
    CHECK_EQ(info.code, 23);
}

/* Writes a line, and checks its end in both formats of the log. */
static void check_log_line(uint64_t stated, enum log_severity wanted)
{
    static const char text[] = "error\2\n<2>";
    char plain[64] = "", stored[64] = "";
    uint64_t start, plain_end, stored_end;
    OK(os_control(guest.system, OP_SYSTEM_LOG_READ, UINT64_MAX, (uint64_t)plain, 1, (uint64_t)&start).err);
    OK(os_control(guest.system, OP_SYSTEM_LOG_WRITE, (uint64_t)text, sizeof text - 1, stated, 0).err);
    OK(os_control(guest.system, OP_SYSTEM_LOG_READ, start, (uint64_t)plain, sizeof plain, (uint64_t)&plain_end).err);
    OK(os_control(guest.system, OP_SYSTEM_LOG_READ_SEVERITIES, start, (uint64_t)stored, sizeof stored,
                  (uint64_t)&stored_end)
           .err);
    CHECK_EQ(stored_end, plain_end);
    static const char shown[] = "[    0.000000] error?\?<2>\n";
    const uint32_t stamp = sizeof "[    0.000000]" - 1, last = sizeof shown - 2;
    CHECK_EQ(plain_end - start, last + 1);
    for (uint32_t i = stamp; i <= last; i++) {
        CHECK_EQ(plain[i], shown[i]);
        CHECK_EQ(stored[i], i == last ? (char)wanted : shown[i]);
    }
}

static char first_byte_of_log(uint32_t op, uint64_t start)
{
    char text[64] = "";
    uint64_t end;
    OK(os_control(guest.system, op, start, (uint64_t)text, sizeof text, (uint64_t)&end).err);
    for (uint32_t i = 1; i < end - start; i++)
        CHECK(!log_is_event((uint8_t)text[i]));
    return text[0];
}

static void check_log_event(uint64_t stated, char wanted)
{
    static const char text[] = {LOG_EVENT_PANIC, 'x', '\n', LOG_EVENT_PANIC};
    uint64_t start;
    OK(os_control(guest.system, OP_SYSTEM_LOG_READ, UINT64_MAX, (uint64_t) & (char){0}, 1, (uint64_t)&start).err);
    OK(os_control(guest.system, OP_SYSTEM_LOG_WRITE, (uint64_t)text, sizeof text, LOG_SEVERITY_INFO, stated).err);
    CHECK_EQ(first_byte_of_log(OP_SYSTEM_LOG_READ_EVENTS, start), wanted);
    CHECK_EQ(first_byte_of_log(OP_SYSTEM_LOG_READ_SEVERITIES, start), '[');
    CHECK_EQ(first_byte_of_log(OP_SYSTEM_LOG_READ, start), '[');
}

static void a_log_line_has_only_its_stated_event(void)
{
    check_log_event(LOG_EVENT_BOND_LINK, LOG_EVENT_BOND_LINK);
    check_log_event(LOG_EVENT_NONE, '[');
    check_log_event('\n', '[');
    check_log_event(256 + LOG_EVENT_PANIC, '[');
}

static void a_log_line_has_its_stated_severity(void)
{
    for (enum log_severity severity = LOG_SEVERITY_CRITICAL; severity <= LOG_SEVERITY_DEBUG; severity++)
        check_log_line(severity, severity);
    check_log_line(0, LOG_SEVERITY_INFO); /* what the programs of release 0.5 pass */
    check_log_line('\n', LOG_SEVERITY_INFO);
    check_log_line(1ull << 32 | LOG_SEVERITY_ERROR, LOG_SEVERITY_INFO);
}

const struct guest_test guest_tests[] = {
    {"clocks run", clocks_run},
    {"handles and rights", handles_and_rights},
    {"waits end at their deadline", wait_with_deadline},
    {"Memory is paid for and zero", memory_is_paid_and_zero},
    {"a thread runs", a_thread_runs},
    {"call and answer", call_and_answer},
    {"a process runs", a_process_runs},
    {"a log line has its stated severity", a_log_line_has_its_stated_severity},
    {"a log line has only its stated event", a_log_line_has_only_its_stated_event},
};
const uint32_t guest_test_count = sizeof(guest_tests) / sizeof(guest_tests[0]);
