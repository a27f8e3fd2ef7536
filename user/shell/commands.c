/* Built-in commands that have a second meaning on Shoal, and how the shell starts programs and reports their end. */
#include <abi/info.h>
#include <abi/mounts.h>
#include <abi/pids.h>
#include <cli/exec.h>
#include <errno.h>
#include <hooks.h>
#include <shoal/mounts.h>
#include <shoal/spawn.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* BusyBox's */
int kill_main(int argc, char **argv);
int get_signum(const char *name);

static int run_program(const char *path, char **argv)
{
    char own[64];
    pid_t child;
    snprintf(own, sizeof own, "%s%s", shoal_root() ? MOUNT_OUTSIDE : "", path);
    int status = 0, error = posix_spawn(&child, own, NULL, NULL, argv, environ);
    while (!error && waitpid(child, &status, 0) < 0)
        error = errno == EINTR ? 0 : errno;
    if (!error)
        return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    fprintf(stderr, "sh: %s: %s\n", argv[0], exec_fork_failure(error));
    return 126;
}

const char *shell_fork_failure(void)
{
    return exec_fork_failure(errno);
}

/* /bin/kill knows NODE.PROCESS and --job. The built-in knows pids and the shell's jobs, and needs no new process. */
int shell_kill(int argc, char **argv)
{
    if (argc < 2 || (strncmp(argv[1], "--", 2) == 0 && argv[1][2]))
        return run_program("/bin/kill", argv);
    int first = 1;
    if (strcmp(argv[1], "-s") == 0)
        first = 3;
    else if (argv[1][0] == '-')
        first = 2;
    int number = SIGTERM;
    if (first > 1 && first < argc)
        number = get_signum(first == 3 ? argv[2] : argv[1] + 1);
    int kept = first, status = 0;
    if (first >= argc || number < 0)
        return kill_main(argc, argv);
    char option[16];
    snprintf(option, sizeof option, "-%d", number);
    for (int i = first; i < argc; i++) {
        if (strchr(argv[i], '.'))
            status |= run_program("/bin/kill", (char *[]){"kill", option, argv[i], NULL});
        else
            argv[kept++] = argv[i];
    }
    argv[kept] = NULL;
    return kept > first ? status | kill_main(kept, argv) : status;
}

int shell_hash_files(char **argv)
{
    struct stat status;
    const bool is_file = argv[1] && stat(argv[1], &status) == 0 && !S_ISDIR(status.st_mode);
    const bool files = argv[1] ? strchr(argv[1], '/') || is_file : !isatty(STDIN_FILENO);
    return files ? run_program("/bin/hash", argv) : -1;
}

/* "Not found" would mislead when it is the interpreter that is missing. */
static void check_interpreter(const char *path)
{
    char line[128] = "";
    FILE *script = fopen(path, "r");
    if (!script)
        return;
    if (exec_lacks_loader(path)) {
        fprintf(stderr, "sh: %s: " EXEC_NO_LOADER "\n", path);
        _exit(127);
    }
    char *name = fgets(line, sizeof line, script) ? strstr(line, "#!") : NULL;
    fclose(script);
    if (!name)
        return;
    name += 2 + strspn(name + 2, " \t");
    name[strcspn(name, " \t\r\n")] = 0;
    fprintf(stderr, "sh: %s: the interpreter %s is not installed%s\n", path, name, exec_advice(name));
    _exit(127);
}

const char *shell_not_found(const char *name, int is_interactive)
{
    static char text[128];
    const char *advice = exec_advice(name);
    if (!advice[0] && is_interactive)
        advice = "; `help` lists the commands";
    snprintf(text, sizeof text, "not found%s", advice);
    return text;
}

/* Scripts written before Shoal had chmod run files without execute permission. */
int shell_execute(const char *path, char **argv, char **environment)
{
    shoal_execve_any(path, argv, environment);
    /* The shell executes itself for a script without #!. In an image, it is among the files outside. */
    if (errno == ENOENT && strcmp(path, "/bin/busybox") == 0 && strcmp(argv[0], "ash") == 0)
        shoal_execve_any(MOUNT_OUTSIDE "/bin/busybox", argv, environment);
    int error = errno;
    if (error == ENOENT)
        check_interpreter(path);
    errno = error;
    return -1;
}

static void explain_death(pid_t child, int status)
{
    unsigned node = pid_node((uint32_t)child), serial = pid_serial((uint32_t)child);
    int number = WTERMSIG(status);
    if (WEXITCAUSE(status) == EXIT_MEMORY)
        fprintf(stderr, "sh: process %u.%u: out of memory\n", node, serial);
    else if (WEXITCAUSE(status) == EXIT_FENCED)
        fprintf(stderr, "sh: process %u.%u: ended because its lock was lost\n", node, serial);
    else if (number == SIGSEGV || number == SIGILL || number == SIGFPE || number == SIGBUS)
        fprintf(stderr, "sh: process %u.%u: fault; see `log %u.%u`\n", node, serial, node, serial);
}

int shell_wait(int *status, int options)
{
    pid_t child = waitpid(-1, status, options);
    if (child > 0 && WIFSIGNALED(*status))
        explain_death(child, *status);
    return child;
}
