/* Opening and naming terminals: /dev/tty, /dev/ptmx and /dev/pts/N. */
#include <abi/terminal.h>
#include <abi/terminal_name.h>
#include <base/format.h>
#include <fcntl.h>
#include <idl/process.h>
#include <idl/terminal.h>
#include <limits.h>
#include <pty.h>
#include <shoal/fd.h>
#include <shoal/files.h>
#include <shoal/runtime.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "process/process.h"

#define SLAVE_PREFIX "/dev/pts/"
/* Added to the index of another node's pseudo-terminal, so that its name is not that of a local one. */
#define REMOTE_INDEX 10000u

/* The N of /dev/pts/N. */
static uint32_t index_of(int fd, const struct terminal_state *state)
{
    struct handle_info info = {0};
    (void)os_handle_info(shoal_fd_handle(fd), &info);
    return state->number - TERMINAL_FIRST_PTY + (info.remote ? REMOTE_INDEX : 0);
}

/* Only a descriptor leads to another node's terminal. */
static err_t open_remote(uint32_t index, handle_t *out)
{
    struct terminal_state state;
    for (int fd = 0; fd < shoal_fd_end(); fd++)
        if (isatty(fd) && !terminal_query(shoal_fd_handle(fd), &state) && !state.master &&
            index_of(fd, &state) == index)
            return os_handle_dup(shoal_fd_handle(fd), RIGHTS_ALL, out);
    return E_NO_ENTRY;
}

/* The session's leader may be on another node; then a standard descriptor leads to the terminal. */
static err_t open_controlling(handle_t *out)
{
    struct terminal_state state;
    if (process_terminal(libc_process_server(), DEADLINE_NEVER, out) == E_OK)
        return E_OK;
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (!terminal_query(shoal_fd_handle(fd), &state) && !state.master && (pid_t)state.session == getsid(0))
            return os_handle_dup(shoal_fd_handle(fd), RIGHTS_ALL, out);
    return E_NO_DEVICE;
}

static err_t open_slave(handle_t terminals, const char *digits, int flags, handle_t *out)
{
    uint32_t index = 0;
    if (!*digits || strlen(digits) > 5 || digits[strspn(digits, "0123456789")])
        return E_NO_ENTRY;
    for (; *digits; digits++)
        index = index * 10 + (uint32_t)(*digits - '0');
    if (index >= REMOTE_INDEX)
        return open_remote(index, out);
    err_t err = terminal_open(terminals, DEADLINE_NEVER,
                              (TERMINAL_FIRST_PTY + index) | (flags & O_PATH ? TERMINAL_NAME_ONLY : 0), out);
    if (!err && !(flags & (O_NOCTTY | O_PATH)) &&
        process_terminal(libc_process_server(), DEADLINE_NEVER, NULL) == E_NOT_FOUND)
        (void)terminal_acquire(*out);
    return err;
}

static err_t open_pseudo(const char *absolute, int flags, handle_t *out)
{
    handle_t terminals;
    err_t err = process_terminals(libc_process_server(), DEADLINE_NEVER, &terminals);
    if (err)
        return err;
    if (strcmp(absolute, "/dev/ptmx") == 0)
        err = terminal_create(terminals, DEADLINE_NEVER, out);
    else
        err = open_slave(terminals, absolute + strlen(SLAVE_PREFIX), flags, out);
    os_handle_close(terminals);
    return err == E_FULL ? E_AGAIN : err;
}

int tty_open(const char *absolute, int flags)
{
    handle_t handle;
    err_t err;
    if (strcmp(absolute, "/dev/tty") == 0)
        err = open_controlling(&handle);
    else
        err = open_pseudo(absolute, flags, &handle);
    return libc_result(err) ? -1 : fd_open(handle, FILE_TERMINAL, flags & (O_ACCMODE | O_NONBLOCK | O_CLOEXEC), 0);
}

/* ---- names ---- */

static int name_of(int fd, bool of_slave, char *to, size_t capacity)
{
    struct terminal_state state;
    char name[TTY_NAME_MAX];
    if (terminal_result(terminal_query(shoal_fd_handle(fd), &state)))
        return errno;
    if (of_slave && !state.master)
        return errno = ENOTTY;
    if (state.number < TERMINAL_FIRST_PTY || (state.master && !of_slave))
        strcpy(name, state.master ? "/dev/ptmx" : "/dev/tty");
    else
        base_format(name, sizeof name, SLAVE_PREFIX "%u", index_of(fd, &state));
    return strlcpy(to, name, capacity) < capacity ? 0 : (errno = ERANGE);
}

int ttyname_r(int fd, char *name, size_t capacity)
{
    return name_of(fd, false, name, capacity);
}

int ptsname_r(int fd, char *name, size_t capacity)
{
    return name_of(fd, true, name, capacity);
}

char *ttyname(int fd)
{
    static char name[TTY_NAME_MAX];
    return ttyname_r(fd, name, sizeof name) ? NULL : name;
}

char *ptsname(int fd)
{
    static char name[TTY_NAME_MAX];
    return ptsname_r(fd, name, sizeof name) ? NULL : name;
}

char *ctermid(char *name)
{
    return name ? strcpy(name, "/dev/tty") : "/dev/tty";
}

/* ---- pseudo-terminals ---- */

int posix_openpt(int flags)
{
    return tty_open("/dev/ptmx", flags);
}

/* There is one user, and a slave is never locked: these two only check the descriptor. */
int grantpt(int fd)
{
    char name[TTY_NAME_MAX];
    int error = ptsname_r(fd, name, sizeof name);
    if (!error)
        return 0;
    return libc_fail(error == EBADF ? EBADF : EINVAL);
}

int unlockpt(int fd)
{
    return grantpt(fd);
}

int openpty(int *master, int *slave, char *name, const struct termios *settings, const struct winsize *size)
{
    char path[TTY_NAME_MAX];
    *master = posix_openpt(O_RDWR);
    if (*master < 0)
        return -1;
    *slave = ptsname_r(*master, path, sizeof path) ? -1 : tty_open(path, O_RDWR | O_NOCTTY);
    if (*slave < 0) {
        close(*master);
        return -1;
    }
    if (name)
        strcpy(name, path);
    if (settings)
        tcsetattr(*slave, TCSANOW, settings);
    if (size)
        ioctl(*slave, TIOCSWINSZ, size);
    return 0;
}

int login_tty(int fd)
{
    setsid();
    if (ioctl(fd, TIOCSCTTY, 0))
        return -1;
    for (int standard = 0; standard <= STDERR_FILENO; standard++)
        dup2(fd, standard);
    return fd > STDERR_FILENO ? close(fd) : 0;
}

pid_t forkpty(int *master, char *name, const struct termios *settings, const struct winsize *size)
{
    int slave;
    if (openpty(master, &slave, name, settings, size))
        return -1;
    pid_t pid = fork();
    if (pid <= 0)
        close(*master);
    if (pid != 0)
        close(slave);
    else if (login_tty(slave))
        _exit(1);
    return pid;
}
