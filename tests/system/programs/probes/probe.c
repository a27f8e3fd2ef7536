/* PROGRAM DIRECTORY SECONDS [GROUP...]: runs groups of probes in a new directory, each for at most SECONDS.
 * A line of output has four fields between tabs: group, probe, result, and the result on Shoal if that is fixed. */
#include "probe.h"

#include <err.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define NAMED(error) [error] = #error
static const char *const error_names[256] = {
    NAMED(EPERM),           NAMED(ENOENT),        NAMED(ESRCH),
    NAMED(EINTR),           NAMED(EIO),           NAMED(ENXIO),
    NAMED(E2BIG),           NAMED(ENOEXEC),       NAMED(EBADF),
    NAMED(ECHILD),          NAMED(EAGAIN),        NAMED(ENOMEM),
    NAMED(EACCES),          NAMED(EFAULT),        NAMED(EBUSY),
    NAMED(EEXIST),          NAMED(EXDEV),         NAMED(ENODEV),
    NAMED(ENOTDIR),         NAMED(EISDIR),        NAMED(EINVAL),
    NAMED(ENFILE),          NAMED(EMFILE),        NAMED(ENOTTY),
    NAMED(ETXTBSY),         NAMED(EFBIG),         NAMED(ENOSPC),
    NAMED(ESPIPE),          NAMED(EROFS),         NAMED(EMLINK),
    NAMED(EPIPE),           NAMED(EDOM),          NAMED(ERANGE),
    NAMED(EDEADLK),         NAMED(ENAMETOOLONG),  NAMED(ENOLCK),
    NAMED(ENOSYS),          NAMED(ENOTEMPTY),     NAMED(ELOOP),
    NAMED(ENOMSG),          NAMED(EIDRM),         NAMED(ENOSTR),
    NAMED(ENODATA),         NAMED(ETIME),         NAMED(ENOSR),
    NAMED(ENOLINK),         NAMED(EPROTO),        NAMED(EMULTIHOP),
    NAMED(EBADMSG),         NAMED(EOVERFLOW),     NAMED(EILSEQ),
    NAMED(ENOTSOCK),        NAMED(EDESTADDRREQ),  NAMED(EMSGSIZE),
    NAMED(EPROTOTYPE),      NAMED(ENOPROTOOPT),   NAMED(EPROTONOSUPPORT),
    NAMED(EOPNOTSUPP),      NAMED(EPFNOSUPPORT),  NAMED(EAFNOSUPPORT),
    NAMED(EADDRINUSE),      NAMED(EADDRNOTAVAIL), NAMED(ENETDOWN),
    NAMED(ENETUNREACH),     NAMED(ENETRESET),     NAMED(ECONNABORTED),
    NAMED(ECONNRESET),      NAMED(ENOBUFS),       NAMED(EISCONN),
    NAMED(ENOTCONN),        NAMED(ETOOMANYREFS),  NAMED(ETIMEDOUT),
    NAMED(ECONNREFUSED),    NAMED(EHOSTDOWN),     NAMED(EHOSTUNREACH),
    NAMED(EALREADY),        NAMED(EINPROGRESS),   NAMED(ESTALE),
    NAMED(EDQUOT),          NAMED(ECANCELED),     NAMED(EOWNERDEAD),
    NAMED(ENOTRECOVERABLE),
};

void *bad;
const char *probe_program;
static struct probe_group *groups, *current;
static char label[80];

void probe_register(struct probe_group *group)
{
    group->next = groups;
    groups = group;
}

void probe_label(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(label, sizeof label, format, arguments);
    va_end(arguments);
}

long probe_print(const char *text, long value, bool shows_value, const char *on_shoal)
{
    const int error = errno;
    const char *name = error_names[(unsigned char)(error == ENOTSUP ? EOPNOTSUPP : error)];
    char result[24] = "ok", line[600];
    if (value == -1 && error)
        snprintf(result, sizeof result, "%s", name ? name : "another error");
    else if (shows_value)
        snprintf(result, sizeof result, "%ld", value);
    const int bytes =
        snprintf(line, sizeof line, "%s\t%.400s [%s]\t%s\t%s\n", current->name, text, label, result, on_shoal);
    if (write(STDOUT_FILENO, line, (size_t)bytes) != bytes)
        _exit(3);
    errno = error;
    return value;
}

static void interrupt(int number)
{
    (void)number;
}

static void run_current(unsigned seconds)
{
    const pid_t child = fork();
    if (child < 0)
        err(1, "fork");
    if (child == 0) {
        signal(SIGALRM, SIG_DFL);
        if (setpgid(0, 0) || mkdir(current->name, 0755) || chdir(current->name))
            err(1, "%s", current->name);
        current->run();
        _exit(0);
    }
    int status;
    alarm(seconds);
    while (waitpid(child, &status, 0) < 0)
        kill(-child, SIGKILL);
    alarm(0);
    probe_print("wait status", status, true, "");
}

int main(int count, char **arguments)
{
    enum { PAGE = 4096 };
    if (count < 3)
        errx(2, "usage: %s DIRECTORY SECONDS [GROUP...]", arguments[0]);
    if (strcmp(arguments[1], "--exit") == 0)
        return atoi(arguments[2]);
    probe_program = arguments[0];
    umask(022);
    bad = (char *)mmap(NULL, 2 * PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) + PAGE;
    if (mprotect(bad, PAGE, PROT_NONE) || mkdir(arguments[1], 0755) || chdir(arguments[1]))
        err(1, "%s", arguments[1]);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = interrupt}, NULL);
    for (current = groups; current; current = current->next) {
        bool chosen = count == 3;
        for (int i = 3; i < count; i++)
            chosen |= strcmp(arguments[i], current->name) == 0;
        if (chosen && (geteuid() == 0 || !strstr(current->name, "root_")))
            run_current((unsigned)atoi(arguments[2]));
    }
    return 0;
}
