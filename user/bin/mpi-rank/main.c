/* mpi-rank PROGRAM [ARG...]: one rank of `run --mpi`. It waits for the other ranks, starts the program, serves it PMI-1
 * or PMIx, and ends as the program does. Whoever started the ranks ends all of them when one fails.
 *
 * mpi-rank --on-demand PROGRAM [ARG...] is for `srun`, whose programs need not use MPI. The rank joins the others only
 * when its program begins to use PMI. SIGURG says that another rank has ended, so one that needs it cannot finish.
 *
 * Agents have taken its place from LEVEL_STEP_AGENTS on. It stays for earlier levels, and for jobs without agents. */
#define _GNU_SOURCE
#include "pmi.h"
#include "pmix.h"

#include <cli/exec.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <mpi/start.h>
#include <poll.h>
#include <pthread.h>
#include <shoal/spawn.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static const int stop_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
static volatile sig_atomic_t stopped_by;

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    if (!value)
        errx(2, "%s is not set; start MPI programs with `run --mpi`", name);
    return value;
}

static uint32_t number(const char *name)
{
    return (uint32_t)strtoul(variable(name), NULL, 10);
}

/* A foreground run names its world; a job's is its attempt. */
static const char *world_name(void)
{
    static char name[48];
    if (getenv("SHOAL_MPI_WORLD"))
        snprintf(name, sizeof name, "%s", getenv("SHOAL_MPI_WORLD"));
    else
        snprintf(name, sizeof name, "job-%s-%s", variable("SHOAL_JOB"), variable("SHOAL_ATTEMPT"));
    unsetenv("SHOAL_MPI_WORLD");
    return name;
}

static _Noreturn void become_program(const struct world *w, int socket, char **words)
{
    const struct mpi_world world = {w->name, w->size, pmix_port()};
    if (!mpi_set_world_variables(&world, words) || !mpi_set_rank_variables(w->rank, socket, socket))
        err(126, "environment");
    if (w->rank && !getenv("SHOAL_MPI_OWN_INPUT") && close(STDIN_FILENO) == 0) /* as with mpiexec, rank 0 has it */
        (void)open("/dev/null", O_RDONLY);
    unsetenv("SHOAL_MPI_OWN_INPUT");
    exec_command(words);
    const int error = errno;
    errx(error == ENOENT ? 127 : 126, "%s: %s", words[0],
         exec_lacks_loader(words[0]) ? EXEC_NO_LOADER : strerror(error));
}

static void *pmi_thread(void *pmi)
{
    pmi_serve(pmi);
    return NULL;
}

static void mask_ended_rank(int how)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGURG);
    pthread_sigmask(how, &set, NULL);
}

/* It takes SIGURG, whose handler could not interrupt a thread that waits in a barrier. */
static void *signal_thread(void *unused)
{
    mask_ended_rank(SIG_UNBLOCK);
    for (;;)
        pause();
}

/* The program gets the same signals, and may take its time. */
static void note_signal(int number)
{
    if (number != SIGUSR1 && number != SIGUSR2)
        stopped_by = number;
}

static void set_handlers(void (*handler)(int))
{
    for (size_t i = 0; i < sizeof stop_signals / sizeof *stop_signals; i++)
        sigaction(stop_signals[i], &(struct sigaction){.sa_handler = handler, .sa_flags = SA_RESTART}, NULL);
}

static void interrupt_poll(int number) {}

/* Most programs of `srun` use neither socket, and so need no threads. True: this one has ended without. */
static bool ends_unserved(pid_t child, int socket, int listener, int *status_out)
{
    struct pollfd sockets[] = {{.fd = socket, .events = POLLIN}, {.fd = listener, .events = POLLIN}};
    sigset_t ends, before;
    pid_t ended;
    sigemptyset(&ends);
    sigaddset(&ends, SIGCHLD);
    sigprocmask(SIG_BLOCK, &ends, &before);
    sigdelset(&before, SIGCHLD);
    sigaction(SIGCHLD, &(struct sigaction){.sa_handler = interrupt_poll}, NULL);
    for (;;) {
        ended = waitpid(child, status_out, WNOHANG);
        if (ended != 0 || ppoll(sockets, 2, NULL, &before) >= 0 || errno != EINTR)
            break;
    }
    signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return ended == child;
}

static void start_threads(struct pmi *p, const char *program)
{
    pthread_t thread;
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &all); /* the threads begin with no signal */
    errno = pthread_create(&thread, NULL, pmi_thread, p);
    if (!errno)
        errno = pthread_create(&thread, NULL, pmix_serve, NULL);
    if (!errno)
        errno = pthread_create(&thread, NULL, signal_thread, NULL);
    if (errno)
        err(126, "%s", program);
    pthread_sigmask(SIG_SETMASK, &all, NULL);
    mask_ended_rank(SIG_BLOCK);
}

/* Returns the program's wait status. */
static int run_program(struct pmi *p, char **words)
{
    int ends[2], status;
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0 || fcntl(ends[0], F_SETFD, FD_CLOEXEC) != 0)
        err(126, "socketpair");
    const int listener = pmix_listen(p, words);
    pid_t child = fork();
    if (child < 0)
        errx(126, "%s: %s", words[0], exec_fork_failure(errno));
    if (child == 0)
        become_program(&p->world, ends[1], words);
    p->socket = ends[0];
    set_handlers(note_signal);
    if (p->world.has_joined || !ends_unserved(child, p->socket, listener, &status)) {
        close(ends[1]); /* not before, or the program's end would look like a request */
        start_threads(p, words[0]);
        if (waitpid(child, &status, 0) < 0)
            err(125, "%s", words[0]);
    }
    set_handlers(SIG_DFL);
    return status;
}

static struct pmi p;
static _Atomic int exit_status = -1; /* of the program, once it has exited */

static void note_ended_rank(int number)
{
    p.has_lost_rank = true;
    if (exit_status > 0 || (exit_status == 0 && p.state != PMI_STARTED))
        _exit(exit_status);
    if (p.state == PMI_STARTED)
        pmi_give_up();
}

int main(int argc, char **argv)
{
    char unused[PMI_VALUE_BYTES];
    const bool is_on_demand = argc > 2 && strcmp(argv[1], "--on-demand") == 0;
    if (is_on_demand)
        sigaction(SIGURG, &(struct sigaction){.sa_handler = note_ended_rank, .sa_flags = SA_RESTART}, NULL);
    if (argc < 2)
        errx(2, "start MPI programs with `run --mpi`");
    p.world = (struct world){.rank = number("SHOAL_RANK"), .size = number("SHOAL_COUNT"), .name = world_name()};
    p.world.node = number("SHOAL_NODE");
    if (!is_on_demand)
        world_join(&p.world);
    int status = run_program(&p, argv + (is_on_demand ? 2 : 1));
    if (WIFSIGNALED(status) && WEXITCAUSE(status) == EXIT_MEMORY)
        warnx("rank %u ran out of memory", p.world.rank);
    if (WIFSIGNALED(status))
        raise(WTERMSIG(status));
    if (WIFSIGNALED(status) || stopped_by)
        _exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
    exit_status = WEXITSTATUS(status);
    if (p.has_lost_rank) /* no barrier can open any more */
        note_ended_rank(SIGURG);
    pmix_finish();
    if (exit_status)
        _exit(exit_status);
    pmi_require_finalize(&p);
    if (!p.world.has_joined)
        return 0;
    world_barrier(&p.world);
    if (p.state == PMI_UNUSED && world_get(&p.world, PMI_IN_USE, unused))
        errx(1, "rank %u ended without MPI_Init, while others wait for it", p.world.rank);
    return 0;
}
