/* Process ids, groups and sessions, and sending signals. */
#include <base/try.h>
#include <idl/file.h>
#include <idl/process.h>
#include <os/account.h>
#include <os/pids.h>
#include <os/service.h>
#include <os/spawn.h>
#include <shoal/runtime.h>
#include <unistd.h>

#include "ids.h"
#include "process.h"

#define REMOTE_MS 10000u

pid_t getpid(void)
{
    return (pid_t)PID_OF(os_startup()->process_id);
}

/* A service leads a session, and the terminal of its manifest controls it unless that carries a binary protocol. */
static void acquire_given_terminal(void)
{
    uint32_t mode;
    handle_t input = os_startup_handle(STARTUP_STDIN);
    if (input && file_terminal_get(input, DEADLINE_NEVER, &mode, NULL, NULL) == E_OK && !(mode & TERMINAL_BINARY))
        (void)terminal_acquire(input);
}

handle_t libc_process_server(void)
{
    const handle_t known = os_startup_handle(STARTUP_CONTROL);
    if ((known ? os_endpoint_is_alive(known) : !os_startup_handle(STARTUP_SUPERVISOR)) ||
        os_process_introduce(DEADLINE_NEVER))
        return known;
    if (!known)
        acquire_given_terminal();
    return os_startup_handle(STARTUP_CONTROL);
}

bool process_server_has_restarted(handle_t used)
{
    return libc_process_server() != used;
}

handle_t shoal_process_server(void)
{
    return libc_process_server();
}

static int process_result(err_t err)
{
    if (err == E_NOT_FOUND || err == E_NODE_BOUND)
        return libc_fail(ESRCH);
    if (err == E_ACCESS || err == E_NO_RIGHT)
        return libc_fail(EPERM);
    return libc_result(err);
}

static int identity_of(pid_t pid, struct process_identity_out *out)
{
    if (pid == 1) { /* the supervisor */
        *out = (struct process_identity_out){.group = 1, .session = 1};
        return 0;
    }
    return process_result(process_identity(libc_process_server(), DEADLINE_NEVER, (uint32_t)pid, &out->parent,
                                           &out->group, &out->session, NULL));
}

int shoal_process_details(pid_t pid, struct process_details *out)
{
    return process_result(
        process_details(libc_process_server(), DEADLINE_NEVER, (uint32_t)pid, out, sizeof *out, NULL));
}

int shoal_process_option(enum process_option option, const int *value)
{
    uint32_t before;
    const err_t err = process_option(libc_process_server(), DEADLINE_NEVER, option, value != NULL,
                                     value ? (uint32_t)*value : 0, &before);
    return process_result(err) ? -1 : (int)before;
}

/* 1 stands for the system, as on Unix. */
pid_t getppid(void)
{
    struct process_identity_out own;
    return identity_of(0, &own) || !own.parent ? 1 : (pid_t)own.parent;
}

pid_t getpgid(pid_t pid)
{
    struct process_identity_out found;
    return identity_of(pid, &found) ? -1 : (pid_t)found.group;
}

pid_t getpgrp(void)
{
    return getpgid(0);
}

pid_t getsid(pid_t pid)
{
    struct process_identity_out found;
    return identity_of(pid, &found) ? -1 : (pid_t)found.session;
}

static bool is_child_after_exec(pid_t pid)
{
    struct process_details d;
    return pid && pid != getpid() && !shoal_process_details(pid, &d) && (pid_t)d.parent == getpid() &&
           d.usage.replaced && (pid_t)d.session == getsid(0);
}

int setpgid(pid_t pid, pid_t group)
{
    if (group < 0 || (!group && pid < 0))
        return libc_fail(EINVAL);
    if (is_child_after_exec(pid))
        return libc_fail(EACCES);
    return process_result(process_set_group(libc_process_server(), DEADLINE_NEVER, (uint32_t)pid, (uint32_t)group));
}

int setpgrp(void)
{
    return setpgid(0, 0);
}

pid_t setsid(void)
{
    return process_result(process_new_session(libc_process_server(), DEADLINE_NEVER)) ? -1 : getpid();
}

struct sending {
    pid_t which;
    uint32_t number;
    uint64_t detail;
    uint32_t extension;
};

static err_t ask_server(handle_t server, uint64_t deadline, const struct sending *s)
{
    if (s->extension)
        return process_signal_extended(server, deadline, s->which, s->number, s->detail, s->extension);
    return process_signal(server, deadline, s->which, s->number, s->detail);
}

static err_t send_to_node(const struct sending *s)
{
    handle_t service, cluster = os_startup_handle(STARTUP_CLUSTER);
    uint64_t deadline = os_deadline_ms(REMOTE_MS);
    uint32_t node = PROCESS_ID_NODE(os_pid_process(cluster, deadline, (uint32_t)(s->which < 0 ? -s->which : s->which)));
    if (!node_number_is_valid(node))
        return E_NOT_FOUND;
    if (!cluster)
        return E_ACCESS;
    TRY(os_node_processes(cluster, deadline, node, &service));
    err_t err = ask_server(service, deadline, s);
    os_handle_close(service);
    return err;
}

static err_t send_signal(const struct sending *s)
{
    if (s->which == getpid())
        return s->number ? os_control(os_process(), OP_PROCESS_SIGNAL, s->number, s->detail, 0, s->extension).err
                         : E_OK;
    if (s->which == INT32_MIN)
        return E_NOT_FOUND;
    ids_publish();
    err_t err = ask_server(libc_process_server(), DEADLINE_NEVER, s);
    if (err != E_NODE_BOUND)
        return err;
    return send_to_node(s);
}

int shoal_signal_send_extended(pid_t which, int number, uint64_t detail, uint32_t extension)
{
    if (number < 0 || number >= SIGNAL_COUNT)
        return libc_fail(EINVAL);
    const err_t err = send_signal(&(struct sending){which, (uint32_t)number, detail, extension});
    signal_sent();
    return process_result(err == E_FULL ? E_AGAIN : err);
}

int shoal_signal_send(pid_t which, int number, uint64_t detail)
{
    return shoal_signal_send_extended(which, number, detail, 0);
}

int signal_send_value(pid_t to, int number, uint32_t reason, union sigval value)
{
    const uint64_t bits = (uint64_t)value.sival_ptr;
    const uint64_t detail =
        to == getpid() ? signal_own_detail(reason, bits) : SIGNAL_DETAIL(getpid() | SIGNAL_QUEUED, bits);
    return shoal_signal_send_extended(to, number, detail, (uint32_t)(bits >> 32));
}

int kill(pid_t pid, int number)
{
    if (number == SIGNAL_CANCEL)
        return libc_fail(EINVAL);
    return shoal_signal_send(pid, number, SIGNAL_DETAIL(getpid(), 0));
}

int killpg(pid_t group, int number)
{
    if (group < 0 || group == 1)
        return libc_fail(EINVAL);
    return kill(-group, number);
}

int sigqueue(pid_t pid, int number, union sigval value)
{
    if (pid <= 0)
        return libc_fail(ESRCH);
    if (number == SIGNAL_CANCEL)
        return libc_fail(EINVAL);
    return signal_send_value(pid, number, SIGNAL_OWN_QUEUE, value);
}
