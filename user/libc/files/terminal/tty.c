/* Terminal settings and ioctl. */
#include <abi/terminal.h>
#include <fcntl.h>
#include <idl/file.h>
#include <idl/inotify.h>
#include <idl/process.h>
#include <idl/terminal.h>
#include <shoal/fd.h>
#include <shoal/runtime_files.h>
#include <stdarg.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#include "net/socket_private.h"
#include "process/process.h"

_Static_assert(sizeof(struct termios) == sizeof(struct terminal_settings) && ICANON == TTY_ICANON && VSUSP == TTY_VSUSP,
               "the terminal service takes a struct termios");

int isatty(int fd)
{
    const err_t err = libc_fd_is_regular(fd) ? E_NOT_SUPPORTED
                                             : file_terminal_get(libc_fd_handle(fd), DEADLINE_NEVER, NULL, NULL, NULL);
    return terminal_result(err) == 0;
}

int tcgetattr(int fd, struct termios *settings)
{
    struct terminal_state state;
    if (!shoal_fd_allows(fd, F_OK))
        return -1;
    if (libc_fd_is_regular(fd))
        return libc_fail(ENOTTY);
    if (terminal_result(terminal_query(libc_fd_handle(fd), &state)))
        return -1;
    memcpy(settings, &state.settings, sizeof *settings);
    return 0;
}

/* Queued output is processed already, so no new setting can affect it. On a serial console TCSAFLUSH keeps typed-ahead
 * input: scripts drive it without flow control. */
int tcsetattr(int fd, int when, const struct termios *settings)
{
    struct terminal_state state;
    handle_t terminal = libc_fd_handle(fd);
    err_t err = when < TCSANOW || when > TCSAFLUSH ? E_INVALID : terminal_await_foreground(terminal, &state);
    if (!err && when == TCSAFLUSH && state.number >= TERMINAL_FIRST_PTY)
        err = terminal_queues(terminal, DEADLINE_NEVER, TERMINAL_DROP_INPUT);
    return terminal_result(err ? err : terminal_configure(terminal, DEADLINE_NEVER, settings, sizeof *settings));
}

static int change_queues(int fd, uint32_t actions)
{
    return terminal_result(terminal_queues(libc_fd_handle(fd), DEADLINE_NEVER, actions));
}

int tcflush(int fd, int queue)
{
    if (queue < TCIFLUSH || queue > TCIOFLUSH)
        return libc_fail(EINVAL);
    return change_queues(fd, (queue != TCOFLUSH ? TERMINAL_DROP_INPUT : 0) |
                                 (queue != TCIFLUSH ? TERMINAL_DROP_OUTPUT : 0));
}

int tcflow(int fd, int action)
{
    struct termios settings;
    if (action == TCOOFF || action == TCOON)
        return change_queues(fd, action == TCOOFF ? TERMINAL_PAUSE : TERMINAL_RESUME);
    if (action != TCIOFF && action != TCION)
        return libc_fail(EINVAL);
    return tcgetattr(fd, &settings) || write(fd, &settings.c_cc[action == TCIOFF ? VSTOP : VSTART], 1) != 1 ? -1 : 0;
}

int tcdrain(int fd)
{
    err_t err;
    if (!isatty(fd))
        return -1;
    do {
        blocking_begin();
        err = terminal_drain(libc_fd_handle(fd), DEADLINE_NEVER);
    } while (blocking_end(err));
    return libc_result(err == E_BAD_SYSCALL ? E_OK : err); /* its server keeps no output */
}

int tcsendbreak(int fd, int duration)
{
    return tcdrain(fd);
}

void cfmakeraw(struct termios *settings)
{
    settings->c_iflag &= ~(tcflag_t)(IGNBRK | BRKINT | PARMRK | ISTRIP | INLCR | IGNCR | ICRNL | IXON);
    settings->c_oflag &= ~(tcflag_t)OPOST;
    settings->c_lflag &= ~(tcflag_t)(ECHO | ECHONL | ICANON | ISIG | IEXTEN);
    settings->c_cflag = (settings->c_cflag & ~(tcflag_t)(CSIZE | PARENB)) | CS8;
    settings->c_cc[VMIN] = 1;
    settings->c_cc[VTIME] = 0;
}

speed_t cfgetispeed(const struct termios *settings)
{
    return settings->c_ispeed;
}

speed_t cfgetospeed(const struct termios *settings)
{
    return settings->c_ospeed;
}

int cfsetispeed(struct termios *settings, speed_t speed)
{
    settings->c_ispeed = speed;
    return 0;
}

int cfsetospeed(struct termios *settings, speed_t speed)
{
    settings->c_ospeed = speed;
    return 0;
}

int cfsetspeed(struct termios *settings, speed_t speed)
{
    settings->c_ispeed = settings->c_ospeed = speed;
    return 0;
}

static int window_size(handle_t terminal, struct winsize *size)
{
    uint32_t columns, rows;
    if (terminal_result(file_terminal_get(terminal, DEADLINE_NEVER, NULL, &columns, &rows)))
        return -1;
    *size = (struct winsize){.ws_row = (unsigned short)rows, .ws_col = (unsigned short)columns};
    return 0;
}

static int readable_bytes(int fd, struct open_file *file, int *count)
{
    struct terminal_state state;
    struct stat status;
    if (file_kind(file) == FILE_SOCKET)
        return socket_pending(file, count);
    if (file->kind == FILE_COUNTER && inotify_pending(file->handle, DEADLINE_NEVER, (uint32_t *)count) == E_OK)
        return 0;
    if (terminal_query(file->handle, &state) == E_OK) {
        *count = (int)state.readable_bytes;
        return 0;
    }
    if ((file->kind != FILE_REGULAR && file->kind != FILE_PIPE) || fstat(fd, &status))
        return libc_fail(ENOTTY);
    *count = (int)(status.st_size - (file->kind == FILE_REGULAR ? lseek(fd, 0, SEEK_CUR) : 0));
    return 0;
}

static int release_terminal(int fd, handle_t terminal)
{
    if (tcgetsid(fd) < 0)
        return -1;
    if (process_set_terminal(libc_process_server(), DEADLINE_NEVER, HANDLE_NONE))
        return libc_fail(EPERM);
    return terminal_result(terminal_foreground(terminal, DEADLINE_NEVER, 0, 0, HANDLE_NONE));
}

static int control(int fd, struct open_file *file, unsigned long request, void *argument)
{
    struct winsize *size = argument;
    int *number = argument;
    switch (request) {
    case TIOCGWINSZ:
        return window_size(file->handle, size);
    case TIOCSWINSZ:
        return terminal_result(terminal_resize(file->handle, DEADLINE_NEVER, size->ws_col, size->ws_row));
    case TIOCSCTTY:
        return terminal_result(terminal_acquire(file->handle));
    case TIOCNOTTY:
        return release_terminal(fd, file->handle);
    case TIOCGPGRP:
    case TIOCGSID:
        *number = request == TIOCGSID ? tcgetsid(fd) : tcgetpgrp(fd);
        return *number < 0 ? -1 : 0;
    case TIOCSPGRP:
        return tcsetpgrp(fd, *number);
    case FIONREAD:
        return readable_bytes(fd, file, number);
    case FIONBIO:
        return fcntl(fd, F_SETFL, *number ? file->flags | O_NONBLOCK : file->flags & ~O_NONBLOCK);
    case FIOCLEX:
    case FIONCLEX:
        return fcntl(fd, F_SETFD, request == FIOCLEX ? FD_CLOEXEC : 0);
    default:
        return libc_fail(ENOTTY);
    }
}

int ioctl(int fd, unsigned long request, ...)
{
    va_list arguments;
    va_start(arguments, request);
    void *argument = va_arg(arguments, void *);
    va_end(arguments);
    struct open_file *file = file_for_io(fd);
    if (!file)
        return -1;
    int result = control(fd, file, request, argument);
    file_release(file);
    return result;
}
