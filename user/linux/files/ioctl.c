/* ioctl. The terminal flags and most requests have Linux's values already. */
#include <fcntl.h>
#include <idl/terminal.h>
#include <limits.h>
#include <shoal/fd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "files.h"

enum {
    TCGETS = 0x5401,
    TCSETS = 0x5402, /* and the next two: when the output has drained, and after a flush */
    TCGETA = 0x5405,
    TCSETA = 0x5406, /* likewise */
    TIOCGETD = 0x5424,
    TCSBRK = 0x5409,
    TCXONC = 0x540a,
    TCFLSH = 0x540b,
    TIOCPKT = 0x5420,
    TCSBRKP = 0x5425,
    FIOASYNC = 0x5452,
    TIOCGPTPEER = 0x5441,
    FICLONE = 0x40049409,
    TIOCSPTLCK = 0x40045431
};
#define TIOCGPTN   0x80045430u
#define TIOCGPTLCK 0x80045439u

struct linux_termios {
    uint32_t input, output, control, local;
    uint8_t discipline, keys[19];
};

/* Linux keeps an index into this table in the control flags; bit 12 stands for 15 more. */
static const speed_t speeds[] = {0,    50,   75,   110,  134,   150,   200,   300,    600,   1200,
                                 1800, 2400, 4800, 9600, 19200, 38400, 57600, 115200, 230400};
enum { SPEED_LOW_BITS = 0xf, SPEED_EXTENDED = 0x1000, SPEED_BITS = SPEED_LOW_BITS | SPEED_EXTENDED };

static long get_settings(int fd, struct linux_termios *out)
{
    struct termios s;
    uint32_t index = 0;
    if (tcgetattr(fd, &s))
        return -errno;
    while (index < COUNT_OF(speeds) - 1 && speeds[index] < s.c_ospeed)
        index++;
    const uint32_t speed = index > SPEED_LOW_BITS ? SPEED_EXTENDED | (index - SPEED_LOW_BITS) : index;
    *OUT(out) = (struct linux_termios){s.c_iflag, s.c_oflag, (s.c_cflag & ~SPEED_BITS) | speed, s.c_lflag, 0, {0}};
    memcpy(out->keys, s.c_cc, sizeof out->keys);
    return 0;
}

static long set_settings(int fd, int when, const struct linux_termios *in)
{
    const uint32_t index = (in->control & SPEED_LOW_BITS) + (in->control & SPEED_EXTENDED ? SPEED_LOW_BITS : 0);
    struct termios s = {in->input, in->output, in->control & ~SPEED_BITS, in->local, {0}, 0, 0};
    cfsetspeed(&s, speeds[index < COUNT_OF(speeds) ? index : COUNT_OF(speeds) - 1]);
    memcpy(s.c_cc, in->keys, sizeof in->keys);
    return result(tcsetattr(fd, when, &s));
}

/* System V's struct termio has the lower half of each field. */
struct short_settings {
    uint16_t input, output, control, local;
    uint8_t discipline, keys[8];
};

static long exchange_short_settings(int fd, unsigned request, struct short_settings *given)
{
    struct linux_termios s = {0};
    const long error = get_settings(fd, &s);
    if (error)
        return error;
    if (request == TCGETA) {
        *OUT(given) = (struct short_settings){
            (uint16_t)s.input, (uint16_t)s.output, (uint16_t)s.control, (uint16_t)s.local, 0, {0}};
        memcpy(given->keys, s.keys, sizeof given->keys);
        return 0;
    }
    s.input = (s.input & ~0xffffu) | IN(given)->input;
    s.output = (s.output & ~0xffffu) | given->output;
    s.control = (s.control & ~0xffffu) | given->control;
    s.local = (s.local & ~0xffffu) | given->local;
    memcpy(s.keys, given->keys, sizeof given->keys);
    return set_settings(fd, (int)request - TCSETA, &s);
}

static long other_end(int fd, unsigned request, void *argument)
{
    char name[TTY_NAME_MAX];
    if (ptsname_r(fd, name, sizeof name))
        return -errno;
    if (request == TIOCGPTPEER)
        return result(open(name, open_flags_from_linux((unsigned)(uint64_t)argument), 0));
    *OUT((unsigned *)argument) = (unsigned)strtoul(strrchr(name, '/') + 1, NULL, 10);
    return 0;
}

LINUX_CALL(ioctl, int fd, unsigned request, void *argument)
{
    int *number = argument;
    switch (request) {
    case TCGETS:
        return get_settings(fd, argument);
    case TCSETS + TCSANOW:
    case TCSETS + TCSADRAIN:
    case TCSETS + TCSAFLUSH:
        return set_settings(fd, (int)request - TCSETS, IN((struct linux_termios *)argument));
    case TCGETA:
    case TCSETA + TCSANOW:
    case TCSETA + TCSADRAIN:
    case TCSETA + TCSAFLUSH:
        return exchange_short_settings(fd, request, argument);
    case TIOCGETD: /* there is one line discipline, and no terminal is locked */
    case TIOCGPTLCK:
        return isatty(fd) ? (*OUT(number) = 0) : -errno;
    case TCSBRK:
    case TCSBRKP:
        return result(tcdrain(fd));
    case TCXONC:
        return result(tcflow(fd, (int)(long)argument));
    case TCFLSH:
        return result(tcflush(fd, (int)(long)argument));
    case TIOCGPTN:
    case TIOCGPTPEER:
        return other_end(fd, request, argument);
    case TIOCSPTLCK:
        if (*IN(number))
            return unsupported(EINVAL, "request", request);
        return result(unlockpt(fd));
    case TIOCPKT:
        if (!isatty(fd))
            return -errno;
        return terminal_packets(shoal_fd_handle(fd), DEADLINE_NEVER, *IN(number) != 0) ? -ENOTTY : 0;
    case TIOCGWINSZ:
        return result(ioctl(fd, request, OUT((struct winsize *)argument)));
    case TIOCSWINSZ:
        return result(ioctl(fd, request, IN((struct winsize *)argument)));
    case TIOCGPGRP:
    case TIOCGSID:
    case FIONREAD:
        return result(ioctl(fd, request, OUT(number)));
    case TIOCSPGRP:
    case FIONBIO:
        return result(ioctl(fd, request, IN(number)));
    case FIOASYNC:
        return sigio_enable(fd, *IN(number));
    case TIOCSCTTY:
    case TIOCNOTTY:
    case FIOCLEX:
    case FIONCLEX:
        return result(ioctl(fd, request, NULL));
    case FICLONE: /* cp tries it first */
        return -EOPNOTSUPP;
    default:
        if (!shoal_fd_allows(fd, F_OK))
            return -EBADF;
        if (is_interface_request(request))
            return interface_request(request, argument);
        return unsupported(ENOTTY, "request", request);
    }
}
