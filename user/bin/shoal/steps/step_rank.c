/* step-rank PROGRAM [ARG...]: the first process of a task of `run --job --mpi`. The rules are in job_link.h. */
#define _GNU_SOURCE
#include "job_link.h"
#include "steps.h"

#include <cli/exec.h>
#include <errno.h>
#include <fcntl.h>
#include <mpi/start.h>
#include <os/sync.h>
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
    int link;
    struct os_semaphore is_released; /* its agent has accepted it, and has ended */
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
    if (number != SIGUSR1 && number != SIGUSR2)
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

/* A wait fails if the process server has restarted. Returns the child that has ended, or 0. */
static pid_t reap(int options, int *status_out)
{
    const pid_t child = waitpid(-1, status_out, options);
    if (child < 0 && errno != EINTR)
        give_up("cannot wait for its program");
    if (child <= 0 || child != rank.root)
        return child < 0 ? 0 : child;
    rank.root = 0;
    if (*status_out && !is_stopping)
        end_like(*status_out);
    return child;
}

/* ---- starting ---- */

static void check_first_rank(const struct task_row *task, void *unused)
{
    if (task->rank == 0 && (task->state == TASK_PLACED || task->state == TASK_RUNNING))
        job_require_agent_on(task);
}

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
        if (rank.root)
            (void)reap(WNOHANG, &(int){0});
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

static void *read_link(void *unused)
{
    struct job_link_message message;
    bool is_accepted = false;
    while (job_link_receive(rank.link, &message, NULL)) {
        if (message.kind == JOB_LINK_STOP) {
            fail("%s", message.text);
            _exit((int)message.number);
        }
        is_accepted = true;
    }
    if (is_accepted)
        os_semaphore_post(&rank.is_released);
    return NULL;
}

static bool has_agent(void)
{
    return poll(&(struct pollfd){.fd = rank.link, .events = POLLRDHUP}, 1, 0) <= 0;
}

static void conclude_program(int status)
{
    rank.program = 0;
    handle_stop_signals(SIG_DFL);
    if (WIFSIGNALED(status) && WEXITCAUSE(status) == EXIT_MEMORY)
        fail("rank %u ran out of memory", rank.number);
    if (is_stopping || (status && has_agent()))
        end_like(status);
    if (!status)
        job_link_send(rank.link, &(struct job_link_message){.kind = JOB_LINK_SUCCEEDED}, -1);
}

static void await_end(void)
{
    steps_start_thread(read_link, NULL);
    while (rank.program || rank.root) {
        int status;
        const pid_t child = reap(0, &status);
        if (child && child == rank.program)
            conclude_program(status);
    }
    while (os_semaphore_wait(&rank.is_released, DEADLINE_NEVER) != E_OK)
        continue;
}

int step_rank_run(int argc, char **argv)
{
    struct mpi_world world = {.name = text_of("job-%s-%s", variable("SHOAL_JOB"), variable("SHOAL_ATTEMPT")),
                              .size = (uint32_t)strtoul(variable("SHOAL_COUNT"), NULL, 10)};
    if (argc < 2)
        return usage();
    rank.number = (uint32_t)strtoul(variable("SHOAL_RANK"), NULL, 10);
    set_handler((int[]){SIGUSR1, SIGUSR2, 0}, note_signal);
    if (rank.number == 0) {
        rank.root = fork_or_exit("step-agent");
        if (rank.root == 0)
            _exit(job_root_run(world.name, argv + 1));
    } else if (!getenv("SHOAL_MPI_SECRET")) {
        (void)control_tasks_from(control(), job_number_in("SHOAL_JOB"), 0, check_first_rank, NULL);
        control_close(control());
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
