/* The rules of kernel/ipc that the tests of servers rely on. */
#include <os/service.h>
#include <test/check.h>
#include <test/fake_kernel.h>

static handle_t endpoint, notification, reply;
static struct message m;
static uint64_t badge;

static err_t receive(void)
{
    return os_reply_recv(HANDLE_NONE, endpoint, &m, &reply, &badge, DEADLINE_POLL);
}

static handle_t mint(uint64_t value, uint32_t rights)
{
    handle_t h;
    CHECK_EQUAL(os_handle_mint(endpoint, value, rights, &h), E_OK);
    return h;
}

static struct ipc_call *begin(handle_t h)
{
    return ipc_begin(h, &(struct message){0});
}

static void test_a_late_call_says_whether_it_was_delivered(void)
{
    CHECK_EQUAL(ipc_finish(begin(endpoint), &m, os_deadline_ms(1)), E_NOT_DELIVERED);
    CHECK_EQUAL(receive(), E_TIMED_OUT);
    struct ipc_call *call = begin(endpoint);
    CHECK_EQUAL(receive(), E_OK);
    CHECK_EQUAL(ipc_finish(call, &m, os_deadline_ms(1)), E_UNKNOWN);
    CHECK_EQUAL(os_reply(reply, &m), E_GONE);
    CHECK(!receive() && m.words[0] == NOTIFY_REPLY_CANCELLED);
}

static void test_the_order_of_messages(void)
{
    const handle_t caller = mint(1, RIGHT_CALL);
    struct ipc_call *call = begin(caller);
    os_handle_close(caller);
    os_handle_close(mint(2, 0));
    os_handle_close(mint(3, 0));
    os_signal(notification, 4);
    CHECK(!receive() && (m.tag & TAG_NOTIFICATION));
    CHECK(!receive() && !reply && badge == 2);
    CHECK(!receive() && !reply && badge == 3);
    CHECK(!receive() && reply && badge == 1);
    os_handle_close(reply);
    CHECK_EQUAL(ipc_finish(call, &m, DEADLINE_NEVER), E_DROPPED);
    CHECK(!receive() && !reply && badge == 1);
}

static void test_rights_and_the_end_of_an_endpoint(void)
{
    handle_t copy;
    CHECK_EQUAL(os_handle_dup(mint(1, RIGHT_DUP), RIGHTS_ALL, &copy), E_OK);
    CHECK_EQUAL(ipc_finish(begin(copy), &m, DEADLINE_NEVER), E_NO_RIGHT);
    CHECK_EQUAL(os_signal(copy, 1), E_WRONG_TYPE);
    struct ipc_call *call = begin(mint(2, RIGHTS_ALL));
    os_handle_close(endpoint);
    CHECK_EQUAL(ipc_finish(call, &m, DEADLINE_NEVER), E_GONE);
}

int main(void)
{
    CHECK_EQUAL(os_create(HANDLE_NONE, OBJECT_ENDPOINT, 0, 0, 0, &endpoint), E_OK);
    CHECK_EQUAL(os_create(HANDLE_NONE, OBJECT_NOTIFICATION, 0, 0, 0, &notification), E_OK);
    CHECK_EQUAL(os_control(endpoint, OP_ENDPOINT_BIND, notification, 0, 0, 0).err, E_OK);
    RUN(test_a_late_call_says_whether_it_was_delivered);
    RUN(test_the_order_of_messages);
    RUN(test_rights_and_the_end_of_an_endpoint);
    return 0;
}
