/* Error numbers, signal numbers and flags that differ between Linux and this C library. */
#include <fcntl.h>
#include <signal.h>

#include "linux.h"

#define ERROR(name, linux) [name] = {linux, #name}
static const struct {
    uint8_t linux;
    const char *name;
} errors[] = {ERROR(EPERM, 1),
              ERROR(ENOENT, 2),
              ERROR(ESRCH, 3),
              ERROR(EINTR, 4),
              ERROR(EIO, 5),
              ERROR(ENXIO, 6),
              ERROR(E2BIG, 7),
              ERROR(ENOEXEC, 8),
              ERROR(EBADF, 9),
              ERROR(ECHILD, 10),
              ERROR(EAGAIN, 11),
              ERROR(ENOMEM, 12),
              ERROR(EACCES, 13),
              ERROR(EFAULT, 14),
              ERROR(EBUSY, 16),
              ERROR(EEXIST, 17),
              ERROR(EXDEV, 18),
              ERROR(ENODEV, 19),
              ERROR(ENOTDIR, 20),
              ERROR(EISDIR, 21),
              ERROR(EINVAL, 22),
              ERROR(ENFILE, 23),
              ERROR(EMFILE, 24),
              ERROR(ENOTTY, 25),
              ERROR(ETXTBSY, 26),
              ERROR(EFBIG, 27),
              ERROR(ENOSPC, 28),
              ERROR(ESPIPE, 29),
              ERROR(EROFS, 30),
              ERROR(EMLINK, 31),
              ERROR(EPIPE, 32),
              ERROR(EDOM, 33),
              ERROR(ERANGE, 34),
              ERROR(EDEADLK, 35),
              ERROR(ENAMETOOLONG, 36),
              ERROR(ENOLCK, 37),
              ERROR(ENOSYS, 38),
              ERROR(ENOTEMPTY, 39),
              ERROR(ELOOP, 40),
              ERROR(ENOMSG, 42),
              ERROR(EIDRM, 43),
              ERROR(ENOSTR, 60),
              ERROR(ENODATA, 61),
              ERROR(ETIME, 62),
              ERROR(ENOSR, 63),
              ERROR(ENOLINK, 67),
              ERROR(EPROTO, 71),
              ERROR(EMULTIHOP, 72),
              ERROR(EBADMSG, 74),
              ERROR(EOVERFLOW, 75),
              ERROR(EILSEQ, 84),
              ERROR(ENOTSOCK, 88),
              ERROR(EDESTADDRREQ, 89),
              ERROR(EMSGSIZE, 90),
              ERROR(EPROTOTYPE, 91),
              ERROR(ENOPROTOOPT, 92),
              ERROR(EPROTONOSUPPORT, 93),
              ERROR(ENOTSUP, 95),
              ERROR(EOPNOTSUPP, 95),
              ERROR(EPFNOSUPPORT, 96),
              ERROR(EAFNOSUPPORT, 97),
              ERROR(EADDRINUSE, 98),
              ERROR(EADDRNOTAVAIL, 99),
              ERROR(ENETDOWN, 100),
              ERROR(ENETUNREACH, 101),
              ERROR(ENETRESET, 102),
              ERROR(ECONNABORTED, 103),
              ERROR(ECONNRESET, 104),
              ERROR(ENOBUFS, 105),
              ERROR(EISCONN, 106),
              ERROR(ENOTCONN, 107),
              ERROR(ETOOMANYREFS, 109),
              ERROR(ETIMEDOUT, 110),
              ERROR(ECONNREFUSED, 111),
              ERROR(EHOSTDOWN, 112),
              ERROR(EHOSTUNREACH, 113),
              ERROR(EALREADY, 114),
              ERROR(EINPROGRESS, 115),
              ERROR(ESTALE, 116),
              ERROR(EDQUOT, 122),
              ERROR(ECANCELED, 125),
              ERROR(EOWNERDEAD, 130),
              ERROR(ENOTRECOVERABLE, 131)};

static int known(int error)
{
    return (size_t)error < COUNT_OF(errors) && errors[error].linux ? error : EIO;
}

int linux_errno(int error)
{
    return errors[known(error)].linux;
}

const char *errno_name(int error)
{
    return errors[known(error)].name;
}

int flags_from_linux(const struct flag_pair *table, unsigned flags)
{
    unsigned native = 0, rest = flags;
    for (; rest && table->linux; table++) {
        native |= flags & table->linux ? table->native : 0;
        rest &= ~table->linux;
    }
    if (rest)
        call_fail((int)-unsupported(EINVAL, "flags", rest));
    return (int)native;
}

int flags_to_linux(const struct flag_pair *table, unsigned flags)
{
    unsigned linux = 0;
    for (; table->linux; table++)
        linux |= flags & table->native ? table->linux : 0;
    return (int)linux;
}

int descriptor_flags(int flags)
{
    static const struct flag_pair pairs[] = {{LINUX_O_NONBLOCK, O_NONBLOCK}, {LINUX_O_CLOEXEC, O_CLOEXEC}, {0}};
    return flags_from_linux(pairs, (unsigned)flags);
}

/* SIGEMT stands for Linux's SIGSTKFLT and SIGLOST for its SIGPWR. All other numbers are the same. */
static const struct {
    uint8_t linux, native;
} renumbered[] = {{7, SIGBUS},   {10, SIGUSR1}, {12, SIGUSR2}, {16, SIGEMT}, {17, SIGCHLD}, {18, SIGCONT},
                  {19, SIGSTOP}, {20, SIGTSTP}, {23, SIGURG},  {29, SIGIO},  {30, SIGLOST}, {31, SIGSYS}};

int signal_from_linux(int number)
{
    for (size_t i = 0; i < COUNT_OF(renumbered); i++)
        if (renumbered[i].linux == number)
            return renumbered[i].native;
    return number;
}

int signal_to_linux(int number)
{
    for (size_t i = 0; i < COUNT_OF(renumbered); i++)
        if (renumbered[i].native == number)
            return renumbered[i].linux;
    return number;
}

static uint64_t move_bit(uint64_t to, unsigned to_bit, uint64_t from, unsigned from_bit)
{
    return (to & ~(1ull << to_bit)) | (from >> from_bit & 1) << to_bit;
}

/* Linux keeps signal N in bit N - 1, and SIGNAL_BIT in bit N modulo 64. */
uint64_t signal_set_from_linux(uint64_t set)
{
    const uint64_t rotated = __builtin_rotateleft64(set, 1);
    uint64_t native = rotated;
    for (size_t i = 0; i < COUNT_OF(renumbered); i++)
        native = move_bit(native, renumbered[i].native, rotated, renumbered[i].linux);
    return native;
}

uint64_t signal_set_to_linux(uint64_t set)
{
    uint64_t rotated = set;
    for (size_t i = 0; i < COUNT_OF(renumbered); i++)
        rotated = move_bit(rotated, renumbered[i].linux, set, renumbered[i].native);
    return __builtin_rotateright64(rotated, 1);
}
