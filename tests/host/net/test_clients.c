/* Which accepts and receives count as serving a client. */
#include "cases.h"

enum { PORT = 80, TASK = 7, OTHER_TASK = 8, NO_TASK = 0 };

static const struct socket_address unix_name = {.family = SOCKET_UNIX, .length = 2, .name = "\0a"};

static handle_t bound_socket(enum socket_type type, const struct socket_address *address)
{
    const handle_t socket = new_socket(address->family, type);
    OK(socket_bind_to(socket, WAIT, address, sizeof *address));
    if (type == SOCKET_STREAM)
        OK(socket_listen(socket, WAIT, 4));
    return socket;
}

/* The client has gone before TASK turns to it. */
static bool counts(handle_t own, enum socket_type type, const struct socket_address *to, uint64_t client_task)
{
    char byte;
    handle_t accepted;
    const handle_t client = new_socket(to->family, type);
    caller_mark.task = client_task;
    OK(socket_connect_to(client, WAIT, 0, to, sizeof *to));
    OK(file_write(client, WAIT, 0, "x", 1, NULL));
    os_handle_close(client);
    caller_mark.task = TASK;
    for (bool has_counted = false;; has_counted = true) {
        the_kernel.holds_tasks = !has_counted;
        err_t err;
        if (type == SOCKET_STREAM)
            err = socket_accept(own, WAIT, &accepted, NULL, NULL);
        else
            err = file_read(own, WAIT, 0, 1, &byte, 1, NULL);
        if (!err)
            return has_counted;
        CHECK(err == E_INTERRUPTED && !has_counted);
    }
}

static void test_only_the_task_itself_is_no_client(void)
{
    START(FIXED_ADDRESS);
    nic.mirrors = true;
    const struct socket_address any = ipv4_address(0, PORT), other_node = ipv4_address(OTHER_IPV4, PORT);
    const struct socket_address local[] = {ipv4_address(0x7f000001, PORT), ipv4_address(OWN_IPV4, PORT), unix_name};
    for (int is_stream = 0; is_stream < 2; is_stream++) {
        const enum socket_type type = is_stream ? SOCKET_STREAM : SOCKET_DATAGRAM;
        const handle_t ip = bound_socket(type, &any), named = bound_socket(type, &unix_name);
        for (const struct socket_address *to = local; to < local + sizeof local / sizeof *local; to++) {
            const handle_t own = to->family == SOCKET_UNIX ? named : ip;
            CHECK(!counts(own, type, to, TASK));
            CHECK(counts(own, type, to, OTHER_TASK) && counts(own, type, to, NO_TASK));
        }
        CHECK(counts(ip, type, &other_node, TASK));
        os_handle_close(named);
    }
}

static void test_an_answer_is_no_client(void)
{
    char byte;
    START(FIXED_ADDRESS);
    caller_mark.task = TASK;
    the_kernel.holds_tasks = true;
    const struct socket_address any_port = ipv4_address(0, 0);
    const handle_t asking = bound_socket(SOCKET_DATAGRAM, &any_port),
                   serving = bound_socket(SOCKET_DATAGRAM, &any_port);
    OK(socket_send_to(asking, WAIT, OTHER_IPV4, PORT, "?", 1));
    machine_run(10);
    nic_answer("!", 1);
    OK(file_read(asking, WAIT, 0, 1, &byte, 1, NULL));

    uint32_t port;
    OK(socket_names(serving, WAIT, NULL, &port, NULL, NULL));
    const struct socket_address to = ipv4_address(OWN_IPV4, (uint16_t)port);
    CHECK(counts(serving, SOCKET_DATAGRAM, &to, NO_TASK));
    OK(socket_send_to(serving, WAIT, OTHER_IPV4, PORT, "!", 1));
    CHECK(counts(serving, SOCKET_DATAGRAM, &to, NO_TASK));
}

int main(void)
{
    RUN_APART(test_only_the_task_itself_is_no_client);
    RUN_APART(test_an_answer_is_no_client);
    return 0;
}
