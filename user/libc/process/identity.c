/* Process ids, groups and sessions, and sending signals. */
#include <base/try.h>
#include <idl/file.h>
#include <idl/process.h>
#include <os/account.h>
#include <os/pids.h>
#include <os/service.h>
#include <shoal/runtime.h>
#include <unistd.h>

#include "ids.h"
#include "process.h"

#define REMOTE_MS 10000u

pid_t getpid(void)
{
    return (pid_t)PID_OF(os_startup()->process_id);
}

static bool is_alive(handle_t endpoint)
{
    handle_t copy;
    return os_handle_dup(endpoint, 0, &copy) == E_OK && os_handle_close(copy) == E_OK;
}

/* The supervisor may hand out a dead server's endpoint until it has noticed the exit. */
static err_t introduce(handle_t *self_out)
{
    enum { TRIES = 50, PAUSE_MS = 20 };
    uint32_t never_woken = 0;
    handle_t service;
    err_t err = E_GONE;
    for (int tries = 0; err == E_GONE && tries < TRIES; tries++) {
        if (tries)
            os_futex_wait(&never_woken, 0, os_deadline_ms(PAUSE_MS));
        err = os_lookup("process", DEADLINE_NEVER, &service);
        if (err)
            continue;
        err = process_introduce(service, DEADLINE_NEVER, (uint32_t)getpid(), os_process(), self_out);
        os_handle_close(service);
    }
    return err;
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
    handle_t known = os_startup_handle(STARTUP_CONTROL), fresh;
    if (!os_startup_handle(STARTUP_SUPERVISOR) || is_alive(known) || introduce(&fresh))
        return known;
    os_startup_set(STARTUP_CONTROL, fresh);
    if (!known)
        acquire_given_terminal();
    return fresh;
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

static err_t send_to_node(pid_t which, uint32_t number, uint64_t detail)
{
    handle_t service, cluster = os_startup_handle(STARTUP_CLUSTER);
    uint64_t deadline = os_deadline_ms(REMOTE_MS);
    uint32_t node = PROCESS_ID_NODE(os_pid_process(cluster, deadline, (uint32_t)(which < 0 ? -which : which)));
    if (!node_number_is_valid(node))
        return E_NOT_FOUND;
    if (!cluster)
        return E_ACCESS;
    TRY(os_node_processes(cluster, deadline, node, &service));
    err_t err = process_signal(service, deadline, which, number, detail);
    os_handle_close(service);
    return err;
}

static err_t send_signal(pid_t which, uint32_t number, uint64_t detail)
{
    if (which == getpid())
        return number ? os_control(os_process(), OP_PROCESS_SIGNAL, number, detail, 0, 0).err : E_OK;
    if (which == INT32_MIN)
        return E_NOT_FOUND;
    ids_publish();
    err_t err = process_signal(libc_process_server(), DEADLINE_NEVER, which, number, detail);
    if (err != E_NODE_BOUND)
        return err;
    return send_to_node(which, number, detail);
}

int shoal_signal_send(pid_t which, int number, uint64_t detail)
{
    if (number < 0 || number >= SIGNAL_COUNT)
        return libc_fail(EINVAL);
    const err_t err = send_signal(which, (uint32_t)number, detail);
    signal_sent();
    return process_result(err == E_FULL ? E_AGAIN : err);
}

uint64_t signal_queued_detail(pid_t to, uint32_t reason, union sigval value)
{
    return to == getpid() ? signal_own_detail(reason, (uint64_t)value.sival_ptr)
                          : SIGNAL_DETAIL(getpid() | SIGNAL_QUEUED, value.sival_int);
}

static int send_to_program(pid_t which, int number, uint64_t detail)
{
    if (number == SIGNAL_CANCEL)
        return libc_fail(EINVAL);
    return shoal_signal_send(which, number, detail);
}

int kill(pid_t pid, int number)
{
    return send_to_program(pid, number, SIGNAL_DETAIL(getpid(), 0));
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
    return send_to_program(pid, number, signal_queued_detail(pid, SIGNAL_OWN_QUEUE, value));
}
