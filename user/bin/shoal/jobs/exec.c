/* job exec. The command has streams of its own, and this process copies their bytes. So a task never gets the terminal
 * or the files of an admin who looks into it. */
#include <control/exec.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <shoal/fd.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include "jobs.h"

#define COPY_BYTES  32768u
#define STACK_BYTES (128u << 10)

static struct relay {
    int own, far;   /* descriptors */
    int error;      /* of a write */
    int read_error; /* atomic */
    pthread_t thread;
} relays[3];

static struct termios usual;

static void *copy(void *argument)
{
    char buffer[COPY_BYTES];
    struct relay *r = argument;
    const bool is_input = r->own == STDIN_FILENO;
    const int from = is_input ? r->own : r->far, to = is_input ? r->far : r->own;
    const bool is_terminal = isatty(from); /* which ends with an error */
    while (!r->error) {
        const ssize_t count = read(from, buffer, sizeof buffer);
        if (!count)
            break;
        if (count < 0 && errno == EAGAIN) {
            (void)poll(&(struct pollfd){.fd = from, .events = POLLIN}, 1, -1);
        } else if (count < 0 && errno != EINTR) {
            __atomic_store_n(&r->read_error, is_terminal || errno == EBADF ? 0 : errno, __ATOMIC_RELEASE);
            break;
        }
        for (ssize_t done = 0; done < count && !r->error;) {
            const ssize_t written = write(to, buffer + done, (size_t)(count - done));
            if (written >= 0)
                done += written;
            else if (errno == EAGAIN)
                (void)poll(&(struct pollfd){.fd = to, .events = POLLOUT}, 1, -1);
            else if (errno != EINTR)
                r->error = errno;
        }
    }
    close(r->far);
    return NULL;
}

/* ---- the terminal ---- */

static void restore_terminal(void)
{
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &usual);
}

static void end_by(int number)
{
    restore_terminal();
    signal(number, SIG_DFL);
    raise(number);
}

/* No thread uses or closes the third stream of a terminal. */
static void pass_size_on(int number)
{
    struct winsize size;
    const int error = errno;
    if (ioctl(STDIN_FILENO, TIOCGWINSZ, &size) == 0)
        (void)ioctl(relays[STDERR_FILENO].far, TIOCSWINSZ, &size);
    errno = error;
}

static void take_terminal(void)
{
    struct termios raw = usual;
    cfmakeraw(&raw);
    atexit(restore_terminal);
    signal(SIGTERM, end_by);
    signal(SIGINT, end_by);
    sigaction(SIGWINCH, &(struct sigaction){.sa_handler = pass_size_on, .sa_flags = SA_RESTART}, NULL);
    (void)tcsetattr(STDIN_FILENO, TCSANOW, &raw);
}

static void ask_for_terminal(struct control_exec *e)
{
    struct winsize size = {0};
    const char *kind = getenv("TERM");
    const pid_t foreground = tcgetpgrp(STDIN_FILENO);
    if ((foreground > 0 && foreground != getpgrp()) || !isatty(STDOUT_FILENO) || !isatty(STDERR_FILENO) ||
        tcgetattr(STDIN_FILENO, &usual) != 0)
        return;
    (void)ioctl(STDIN_FILENO, TIOCGWINSZ, &size);
    e->terminal = kind && kind[0] ? kind : "xterm";
    e->columns = size.ws_col;
    e->rows = size.ws_row;
}

/* ---- the command ---- */

static bool start_relays(const struct control_exec *e, int count)
{
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTTIN, SIG_IGN); /* in the background, the command's input is empty */
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        relays[fd] = (struct relay){.own = fd, .far = shoal_fd_open(e->streams[fd])};
    if (e->terminal)
        take_terminal();
    for (struct relay *r = relays; r < relays + count; r++)
        if (r->far < 0 || pthread_create(&r->thread, &attributes, copy, r) != 0)
            return false;
    return true;
}

static int attend(const struct control_exec *e)
{
    const int count = e->terminal ? 2 : 3;
    struct spawned process = {.control = e->control};
    struct spawn_end end = {0};
    if (!start_relays(e, count))
        return fail("out of memory"), STATUS_NO_NODE;
    const err_t err = os_spawn_wait(&process, DEADLINE_NEVER, &end);
    os_handle_close(process.control);
    for (int fd = STDOUT_FILENO; fd < count; fd++)
        pthread_join(relays[fd].thread, NULL);
    if (e->terminal)
        restore_terminal();
    const int error = relays[STDOUT_FILENO].error;
    if (error)
        return error == EPIPE ? 128 + SIGPIPE : fail("standard output: %s", strerror(error));
    for (int fd = 0; fd < count && !err; fd++) {
        const int lost = __atomic_load_n(&relays[fd].read_error, __ATOMIC_ACQUIRE);
        if (lost)
            return fail("the command's %s is incomplete: %s", fd ? "output" : "input", strerror(lost)), STATUS_NO_NODE;
    }
    return tell_end(node_text(e->node), e->words[0], err, &end);
}

int job_exec(char **words)
{
    uint64_t rank = CONTROL_ALL_RANKS;
    const struct cli_option job_exec_options[] = {CLI_NUMBER("rank", 0, &rank, 0, JOB_TASKS_MAX - 1), CLI_END};
    const char *name = parse_words(words, job_exec_options, CLI_OPTIONS_FIRST, 2, CLI_ANY) ? parsed.operands[0] : NULL;
    if (!name || !parse_words(parsed.operands + 1, job_exec_options, CLI_OPTIONS_FIRST, 1, CLI_ANY))
        return usage_of("job exec JOB [--rank RANK] PROGRAM [ARG...]");
    struct control_exec e = {.words = as_command(parsed.operands), .rank = (uint32_t)rank};
    struct job_summary job;
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (fcntl(fd, F_GETFD) < 0) /* or one of the command's streams would get this number */
            (void)open("/dev/null", O_RDONLY);
    ask_for_terminal(&e);
    err_t err = control_job_summary(control(), name, &job);
    if (!err)
        err = control_job_exec(control(), &job.row, &e);
    if (err)
        return report(err), STATUS_NO_NODE;
    control_close(control());
    return attend(&e);
}
