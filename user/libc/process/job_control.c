/* The controlling terminal and its foreground process group. */
#include <abi/terminal.h>
#include <fcntl.h>
#include <idl/process.h>
#include <idl/terminal.h>
#include <poll.h>
#include <shoal/fd.h>
#include <termios.h>
#include <unistd.h>

#include "process.h"

int terminal_result(err_t err)
{
    if (err == E_NOT_SUPPORTED || err == E_BAD_SYSCALL)
        return libc_fail(ENOTTY);
    return libc_result(err);
}

err_t terminal_query(handle_t terminal, struct terminal_state *out)
{
    union {
        struct terminal_state state;
        uint8_t bytes[TERMINAL_STATE_STATE_MAX];
    } answer = {0};
    err_t err = terminal_state(terminal, DEADLINE_NEVER, &answer, sizeof answer, NULL);
    *out = answer.state;
    return err;
}

/* A remote shell that exits gives the terminal back to a group on the session's node, whose shell then takes it. */
static err_t set_foreground(handle_t terminal, uint32_t session, uint32_t group)
{
    handle_t signals = HANDLE_NONE;
    err_t err = process_group_signals(libc_process_server(), DEADLINE_NEVER, group, &signals);
    if (!err || err == E_NODE_BOUND)
        err = terminal_foreground(terminal, DEADLINE_NEVER, session, group, signals);
    os_handle_close(signals);
    return err == E_ACCESS ? E_NOT_PERMITTED : err;
}

static bool has_other_session(const struct terminal_state *state)
{
    int error = errno;
    bool taken =
        state->session && (pid_t)state->session != getpid() && (kill((pid_t)state->session, 0) == 0 || errno != ESRCH);
    errno = error;
    return taken;
}

err_t terminal_acquire(handle_t terminal)
{
    struct terminal_state state;
    err_t err = terminal_query(terminal, &state);
    if (err)
        return err;
    if (state.master || has_other_session(&state) ||
        process_set_terminal(libc_process_server(), DEADLINE_NEVER, terminal))
        return E_NOT_PERMITTED;
    return set_foreground(terminal, (uint32_t)getpid(), (uint32_t)getpid());
}

/* A session leader that asks about a free terminal acquires it: one started by os_spawn had no chance to open it. */
static err_t query_controlling(int fd, struct terminal_state *state)
{
    pid_t session = getsid(0);
    err_t err = terminal_query(shoal_fd_handle(fd), state);
    if (err || state->master || (pid_t)state->session == session)
        return err;
    if (session != getpid() || terminal_acquire(shoal_fd_handle(fd)))
        return E_NOT_SUPPORTED;
    return terminal_query(shoal_fd_handle(fd), state);
}

/* Stops a background process with that signal: E_INTERRUPTED, or E_IO if the signal is blocked or ignored. */
static err_t check_foreground(const struct terminal_state *state, int number)
{
    uint32_t group, session;
    if (state->master || !state->foreground ||
        process_identity(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, 0, NULL, &group, &session, NULL) ||
        session != state->session || group == state->foreground)
        return E_OK;
    if ((signals_mask(0, 0) | process_own_state().ignored) & SIGNAL_BIT(number))
        return E_IO;
    kill(0, number);
    return E_INTERRUPTED;
}

err_t terminal_before_read(struct open_file *file, int fd, struct terminal_minimum *minimum_out)
{
    struct terminal_state state;
    if (terminal_query(file->handle, &state) || state.master)
        return E_OK;
    err_t err = check_foreground(&state, SIGTTIN);
    if (err || (state.settings.local & ICANON) || (file->flags & O_NONBLOCK))
        return err;
    const int time_ms = state.settings.keys[VTIME] * 100;
    if (state.settings.keys[VMIN]) {
        *minimum_out =
            (struct terminal_minimum){.bytes = state.settings.keys[VMIN], .pause_ms = time_ms ? time_ms : -1};
        return E_OK;
    }
    int ready = poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, time_ms);
    if (ready > 0)
        return E_OK;
    return ready == 0 ? E_TIMED_OUT : E_INTERRUPTED;
}

err_t terminal_await_foreground(handle_t terminal, struct terminal_state *state)
{
    err_t err;
    do {
        blocking_begin();
        err = terminal_query(terminal, state);
        if (!err && check_foreground(state, SIGTTOU) == E_INTERRUPTED)
            err = E_INTERRUPTED;
    } while (blocking_end(err));
    return err;
}

pid_t tcgetpgrp(int fd)
{
    struct terminal_state state;
    return terminal_result(query_controlling(fd, &state)) ? -1 : (pid_t)state.foreground;
}

pid_t tcgetsid(int fd)
{
    struct terminal_state state;
    return terminal_result(query_controlling(fd, &state)) ? -1 : (pid_t)state.session;
}

int tcsetpgrp(int fd, pid_t group)
{
    struct terminal_state state;
    err_t err = E_INVALID;
    if (group > 0)
        err = query_controlling(fd, &state);
    if (!err)
        err = terminal_await_foreground(shoal_fd_handle(fd), &state);
    if (!err)
        err = set_foreground(shoal_fd_handle(fd), state.session, (uint32_t)group);
    return terminal_result(err);
}
