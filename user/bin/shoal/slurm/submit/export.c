/* What a job or step inherits: --export, --export-file, --get-user-env and --propagate. Each changes this process's
 * variables, which the tasks then get. */
#include "submit.h"

#include <abi/mounts.h>
#include <cli/exec.h>
#include <errno.h>
#include <fcntl.h>
#include <shoal/mounts.h>
#include <sys/wait.h>
#include <unistd.h>

#include "jobs/inherited.h"

#define LOGIN_S  60u
#define LOGIN_FD 9 /* login files may write to the standard output */

/* ---- --export ---- */

static char **items(void)
{
    static char **list;
    if (list)
        return list;
    char *rest = text_of("%s", request.export ? request.export : "ALL");
    list = resize(NULL, (strlen(rest) + 1) * sizeof *list);
    for (char **at = list;;) {
        *at = slurm_export_next(&rest);
        if (!*at)
            break;
        at++;
    }
    return list;
}

bool export_names(const char *name)
{
    for (char **item = items(); *item; item++)
        if (strcspn(*item, "=") == strlen(name) && strncmp(*item, name, strlen(name)) == 0)
            return true;
    return false;
}

/* Shoal's own variables stay: this process needs them, and no job inherits them. */
static bool is_left_out(const char *name)
{
    return strncmp(name, "SHOAL_", strlen("SHOAL_")) != 0 && strncmp(name, "SLURM", strlen("SLURM")) != 0 &&
           !export_names(name);
}

static void apply_items(void)
{
    bool has_all = false;
    for (char **item = items(); *item; item++) {
        if (strcasecmp(*item, "ALL") == 0)
            has_all = request.export || !inheritance.file;
        else if (strchr(*item, '=') && putenv(text_of("%s", *item)) != 0)
            slurm_die("Invalid --export specification: %s", *item);
        else if (!strchr(*item, '=') && !getenv(*item) && item > items() && strchr(item[-1], '='))
            slurm_die("--export: '%s' is not a variable; quote a value with commas as in --export='\"A=1,2\"'", *item);
    }
    if (!has_all)
        slurm_unset_variables(is_left_out);
}

/* ---- variables from elsewhere ---- */

/* The file has a zero byte after each NAME=VALUE. */
static void add_variables(FILE *file, const char *name, bool overrides)
{
    size_t bytes;
    char *text = slurm_read_file(file, name, &bytes);
    if (bytes && strlen(text) == bytes && strchr(text, '\n'))
        slurm_die("%s: expected a zero byte after each variable; `#SHOAL --env-file` takes lines", name);
    for (const char *at = text; at < text + bytes; at += strlen(at) + 1) {
        const char *equals = strchr(at, '=');
        if (!at[0] || strncmp(at, "SHOAL_", strlen("SHOAL_")) == 0)
            continue;
        if (!equals || setenv(brief_text("%.*s", (int)(equals - at), at), equals + 1, overrides) != 0)
            slurm_die("%s: expected NAME=VALUE, and found '%.40s'", name, at);
    }
    free(text);
}

static FILE *open_export_file(const char *name)
{
    uint64_t fd;
    if (cli_read_number(name, &fd) && fd > STDERR_FILENO && fd <= INT_MAX)
        return fdopen((int)fd, "r");
    return fopen(name, "r");
}

static bool is_unknown_at_login(const char *name)
{
    return !list_has("HOME,LOGNAME,PATH,SHELL,USER", name);
}

static _Noreturn void become_login_shell(int output)
{
    const char *shell = getenv("SHELL");
    if (!shell || !shell[0])
        shell = "/bin/sh";
    if (dup2(output, LOGIN_FD) != LOGIN_FD || fcntl(LOGIN_FD, F_SETFD, 0) != 0)
        _exit(1);
    const int null = open("/dev/null", O_RDWR);
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++)
        if (null < 0 || dup2(null, fd) != fd)
            _exit(1);
    slurm_unset_variables(is_unknown_at_login);
    alarm(LOGIN_S);
    execl(shell, shell, "-l", "-c", brief_text("%s/bin/env -0 >&%d", shoal_root() ? MOUNT_OUTSIDE : "", LOGIN_FD),
          NULL);
    _exit(STATUS_NO_PROGRAM);
}

/* NULL after a warning. */
static FILE *login_variables(void)
{
    int status;
    FILE *file = tmpfile();
    const pid_t child = file ? fork() : -1;
    if (child == 0)
        become_login_shell(fileno(file));
    const bool has_run = child > 0 && waitpid(child, &status, 0) == child;
    if (!has_run || status != 0 || lseek(fileno(file), 0, SEEK_SET) != 0)
        slurm_die("--get-user-env: %s", has_run ? "the login shell failed or timed out" : exec_fork_failure(errno));
    return file;
}

/* ---- the umask and limits ---- */

static void export_umask(void)
{
    const char *given = getenv("SLURM_UMASK");
    mode_t mask = inherited_own_umask();
    if (given && !inherited_read_umask(given, &mask))
        slurm_die("SLURM_UMASK: '%s' is not an octal mask", given);
    unsetenv("SLURM_UMASK"); /* the job's steps follow the script */
    set_variable(UMASK_VARIABLE, "%04o", (unsigned)mask);
}

static void export_limits(void)
{
    for (char **name = split_list(inheritance.limits ? inheritance.limits : "ALL", ","); *name; name++)
        if (strcasecmp(*name, "NONE") != 0 && !inherited_store_limit(strcasecmp(*name, "ALL") == 0 ? NULL : *name))
            slurm_die("--propagate: there is no limit named %s", *name);
}

void request_export(void)
{
    FILE *login = inheritance.reads_login_files ? login_variables() : NULL;
    apply_items();
    if (inheritance.file)
        add_variables(open_export_file(inheritance.file), inheritance.file, true);
    if (login)
        add_variables(login, "the login shell's variables", false);
    if (!getenv("SHOAL_JOB")) /* a job's steps get all its variables */
        inherited_store_sockets(export_names);
    export_umask();
    export_limits();
}
