/* salloc. The program runs on this node, outside the allocation; its `srun`, `run` and `on` start steps inside. */
#include "submit.h"

#include <cli/exec.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define STATUS_BAD_OPTION 255

static pid_t child;
static int kill_signal; /* for the program, when the allocation is revoked */
static _Atomic bool is_revoked;

static void *watch_thread(void *unused)
{
    struct job_row job = {.id = allocation_current()->job};
    if (await_finish(&job, false))
        return NULL;
    is_revoked = true;
    fail("Job allocation %llu has been revoked.", (unsigned long long)job.id);
    kill(child, kill_signal);
    return NULL;
}

static void pass_on(int number)
{
    kill(child, number);
}

static void pass_on_unless_typed(int number, siginfo_t *info, void *context)
{
    if (info->si_pid)
        pass_on(number);
}

static int run_program(char **words)
{
    pthread_t thread;
    int status;
    child = fork();
    if (child < 0)
        slurm_die("cannot start %s: %s", words[0], exec_fork_failure(errno));
    if (child == 0) {
        exec_command(words);
        slurm_error("%s: %s", words[0], strerror(errno));
        _exit(STATUS_NO_PROGRAM);
    }
    const struct sigaction action = {.sa_sigaction = pass_on_unless_typed, .sa_flags = SA_SIGINFO | SA_RESTART};
    sigaction(SIGINT, &action, NULL); /* the terminal sends these to the program too */
    sigaction(SIGQUIT, &action, NULL);
    signal(SIGTERM, pass_on);
    signal(SIGHUP, pass_on);
    (void)pthread_create(&thread, NULL, watch_thread, NULL);
    while (waitpid(child, &status, 0) < 0)
        if (errno != EINTR)
            slurm_die("cannot wait for %s: %s", words[0], strerror(errno));
    return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}

static bool read_kill(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    kill_signal = value ? (int)slurm_signal_number(value) : 0;
    if (value && !kill_signal)
        slurm_die("--kill-command: there is no signal %s", value);
    return true;
}

int salloc_run(int argc, char **argv)
{
    static const struct cli_option salloc_options[] = {
        IGNORED("no-bell", 0, CLI_NO_VALUE),
        IGNORED("bell", 0, CLI_NO_VALUE),
        CLI_CALL("kill-command", 'K', CLI_OPTIONAL_VALUE, read_kill, NULL),
        REFUSED("no-shell", 0, CLI_NO_VALUE, "an allocation ends with its salloc; use `sbatch --wrap 'sleep TIME'`"),
        REFUSED("x11", 0, CLI_OPTIONAL_VALUE, "Shoal forwards no X11"),
        CLI_MORE(sbatch_request_options),
    };
    char *shell[] = {getenv("SHELL") && getenv("SHELL")[0] ? getenv("SHELL") : "sh", NULL};
    slurm_parse_variables("SALLOC_", "IMMEDIATE=immediate,KILL_CMD=kill-command", salloc_options);
    request_parse_variables("SALLOC_", salloc_options);
    char **words = slurm_parse(argv + 1, salloc_options, CLI_OPTIONS_FIRST, STATUS_BAD_OPTION);
    if (request.input || request.output || request.error || request.export)
        slurm_die("--input, --output, --error and --export are options of sbatch and srun");
    if (inheritance.reads_login_files)
        slurm_warn("warning: --get-user-env has no effect: the program gets the variables of salloc");
    if (request.chdir && chdir(request.chdir) != 0)
        slurm_die("chdir(%s): %s", request.chdir, strerror(errno));
    if (!kill_signal)
        kill_signal = words[0] ? SIGTERM : SIGHUP;
    if (!words[0])
        words = shell;
    request_allocate(words[0], "interactive");
    const unsigned long long job = allocation_current()->job;
    if (!request.is_quiet)
        fail("Granted job allocation %llu", job);
    const int status = run_program(words);
    if (!request.is_quiet && !is_revoked)
        fail("Relinquishing job allocation %llu", job);
    return status;
}
