/* step-rank PROGRAM [ARG...]: the first process of a task of `run --job --mpi`. The rules are in job_link.h. */
#define _GNU_SOURCE
#include "job_link.h"
#include "steps.h"

#include <cli/exec.h>
#include <errno.h>
#include <fcntl.h>
#include <mpi/start.h>
#include <poll.h>
#include <shoal/spawn.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define RETRY_FIRST_US     5000u
#define RETRY_MAX_US       200000u
#define STATUS_NOT_STARTED 126

static struct {
    uint32_t number;
    pid_t root, program; /* 0: it does not run */
    int link;            /* -1: the agent has gone */
    int status;          /* of the program, from waitpid */
    bool is_accepted;
} rank;
static volatile sig_atomic_t is_stopping;

static const char *variable(const char *name)
{
    if (!getenv(name)) {
        fail("%s is not set; start MPI programs with `run --mpi`", name);
        exit(STATUS_USAGE);
    }
    return getenv(name);
}

static _Noreturn void give_up(const char *what)
{
    fail("rank %u: %s: %s", rank.number, what, strerror(errno));
    _exit(STATUS_NOT_STARTED);
}

/* ---- signals and children ---- */

/* The program gets the same signals, and may take its time. */
static void note_signal(int number)
{
    if (number != SIGUSR1 && number != SIGUSR2 && number != SIGCHLD)
        is_stopping = true;
}

static void set_handler(const int *numbers, void (*handler)(int))
{
    for (; *numbers; numbers++)
        sigaction(*numbers, &(struct sigaction){.sa_handler = handler, .sa_flags = SA_RESTART}, NULL);
}

static void handle_stop_signals(void (*handler)(int))
{
    set_handler((int[]){SIGHUP, SIGINT, SIGQUIT, SIGTERM, 0}, handler);
}

static _Noreturn void end_like(int status)
{
    sigset_t none;
    if (!WIFSIGNALED(status))
        _exit(WEXITSTATUS(status));
    sigemptyset(&none);
    signal(WTERMSIG(status), SIG_DFL);
    sigprocmask(SIG_SETMASK, &none, NULL);
    raise(WTERMSIG(status));
    _exit(128 + WTERMSIG(status));
}

/* True: the child has ended. */
static bool reap(pid_t *child, int *status_out)
{
    if (!*child || waitpid(*child, status_out, WNOHANG) != *child)
        return false;
    *child = 0;
    return true;
}

static void watch_root(void)
{
    int status;
    if (!is_stopping && reap(&rank.root, &status) && status)
        end_like(status);
}

/* ---- starting ---- */

/* Returns the PMI socket, or -1 if the agent has gone. */
static int join(struct mpi_world *world)
{
    struct job_link_message welcome;
    int socket;
    for (uint32_t pause_us = RETRY_FIRST_US;; pause_us += pause_us < RETRY_MAX_US ? pause_us / 2 : 0) {
        rank.link = job_link_connect(world->name);
        if (rank.link >= 0)
            break;
        if (errno != ECONNREFUSED && errno != EINTR)
            give_up("cannot reach the node's agent");
        watch_root();
        usleep(pause_us);
    }
    job_link_send(rank.link, &(struct job_link_message){JOB_LINK_JOIN, rank.number, ""}, -1);
    if (!job_link_receive(rank.link, &welcome, &socket))
        return -1;
    world->pmix_port = (uint16_t)welcome.number;
    return socket;
}

static _Noreturn void become_program(const struct mpi_world *world, int socket, char **words)
{
    if ((socket != PMI_FD && (dup2(socket, PMI_FD) != PMI_FD || close(socket) != 0)) ||
        !mpi_set_world_variables(world, words) || !mpi_set_rank_variables(rank.number, PMI_FD, PMI_FD))
        give_up("PMI");
    if (rank.number && close(STDIN_FILENO) == 0) /* as with mpiexec, rank 0 has it */
        (void)open("/dev/null", O_RDONLY);
    exec_command(words);
    const int error = errno;
    fail("%s: %s", words[0], exec_lacks_loader(words[0]) ? EXEC_NO_LOADER : strerror(error));
    _exit(error == ENOENT ? STATUS_NO_PROGRAM : STATUS_NOT_STARTED);
}

static pid_t fork_or_exit(const char *name)
{
    const pid_t child = fork();
    if (child >= 0)
        return child;
    fail("%s: %s", name, exec_fork_failure(errno));
    _exit(STATUS_NOT_STARTED);
}

/* ---- running ---- */

static void read_link(void)
{
    struct job_link_message message;
    while (rank.link >= 0 && poll(&(struct pollfd){.fd = rank.link, .events = POLLIN}, 1, 0) > 0) {
        if (!job_link_receive(rank.link, &message, NULL)) {
            close(rank.link);
            rank.link = -1;
        } else if (message.kind == JOB_LINK_STOP) {
            fail("%s", message.text);
            _exit((int)message.number);
        } else {
            rank.is_accepted = true;
        }
    }
}

static void conclude_program(void)
{
    handle_stop_signals(SIG_DFL);
    if (WIFSIGNALED(rank.status) && WEXITCAUSE(rank.status) == EXIT_MEMORY)
        fail("rank %u ran out of memory", rank.number);
    read_link();
    if (is_stopping || (rank.status && rank.link >= 0))
        end_like(rank.status);
    if (rank.link >= 0)
        job_link_send(rank.link, &(struct job_link_message){.kind = JOB_LINK_SUCCEEDED}, -1);
}

static void await_end(void)
{
    sigset_t ends, before;
    sigemptyset(&ends);
    sigaddset(&ends, SIGCHLD);
    sigprocmask(SIG_BLOCK, &ends, &before);
    sigdelset(&before, SIGCHLD);
    for (;;) {
        watch_root();
        if (reap(&rank.program, &rank.status))
            conclude_program();
        read_link();
        if (rank.is_accepted && rank.link < 0 && !rank.root)
            return;
        (void)ppoll(&(struct pollfd){.fd = rank.link, .events = POLLIN}, 1, NULL, &before);
    }
}

int step_rank_run(int argc, char **argv)
{
    struct mpi_world world = {.name = text_of("job-%s-%s", variable("SHOAL_JOB"), variable("SHOAL_ATTEMPT")),
                              .size = (uint32_t)strtoul(variable("SHOAL_COUNT"), NULL, 10)};
    if (argc < 2)
        return usage();
    rank.number = (uint32_t)strtoul(variable("SHOAL_RANK"), NULL, 10);
    set_handler((int[]){SIGUSR1, SIGUSR2, SIGCHLD, 0}, note_signal);
    if (rank.number == 0) {
        rank.root = fork_or_exit("step-agent");
        if (rank.root == 0)
            _exit(job_root_run(world.name, argv + 1));
    }
    const int socket = join(&world);
    if (socket >= 0) {
        rank.program = fork_or_exit(argv[1]);
        if (rank.program == 0)
            become_program(&world, socket, argv + 1);
        handle_stop_signals(note_signal);
        close(socket);
    }
    await_end();
    return 0;
}
