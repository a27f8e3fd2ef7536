/* task-start: the first program of a task that has stored variables, named streams or an allocation. It sets those up
 * and becomes the task's command. user/servers/jobs/runner/start/command.c writes its options, and `srun` those of a
 * step.
 *
 * With --hold it is a rank that only holds its node. It ends when rank 0 does. The rank 0 of an interactive allocation
 * holds too, and ends with its caller's status. With --member it is the holder of steps/holder.h instead, which only
 * the scheduler ends.
 *
 * With --empty or --empty-local it only empties a file that tasks share; see runner/start/shared_output.c. */
#include <abi/net_mounts.h>
#include <cli/exec.h>
#include <control/ends.h>
#include <control/processes.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/control.h>
#include <idl/process.h>
#include <jobs/ending.h>
#include <jobs/pattern.h>
#include <jobs/store.h>
#include <sched/indices.h>
#include <shoal/mounts.h>
#include <shoal/task_output.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../slurm/slurm.h"
#include "inherited.h"
#include "own_output.h"
#include "slurm/submit/waiting.h"
#include "steps/holder.h"

#define STATUS_NOT_STARTED 126
#define FIND_MS            10000u
#define RETRY_US           50000u
#define RETRY_MAX_US       1000000u

struct start {
    const char *env_file, *streams[3], *title, *partition;
    char **variables; /* that override those of the file */
    size_t variable_count;
    uint64_t caller;
    const char *to_empty, *to_empty_if_local;
    bool is_not_emptied; /* an earlier run has failed to empty a file, and has said why */
    bool appends, awaits_nodes, is_slurm, is_step, holds, is_member, leads_session;
    bool is_watched, is_undone; /* the latter: its earlier attempt was taken back */
    bool is_own[3];             /* of the streams; see own_output.h */
    bool is_shared[3];          /* other tasks of the job write that file too */
};

static uint64_t number_in(const char *name)
{
    return getenv(name) ? strtoull(getenv(name), NULL, 10) : 0;
}

/* ---- holding a node ---- */

static err_t find_process(uint64_t id, handle_t *process_out)
{
    handle_t service;
    err_t err = control_process_service(control(), PROCESS_ID_NODE(id), &service);
    if (err)
        return err;
    err = process_find(service, os_deadline_ms(FIND_MS), id, process_out);
    os_handle_close(service);
    return err;
}

static int hold_for_caller(uint64_t caller)
{
    struct spawned process = {.process_id = caller};
    struct spawn_end end;
    err_t err = find_process(caller, &process.control);
    if (!err)
        err = control_signal(process.control, os_deadline_ms(FIND_MS), SIGNAL_HELD);
    if (!err)
        err = os_spawn_wait(&process, DEADLINE_NEVER, &end);
    return err ? fail("the allocation ends, since its caller is gone: %s", os_error_text(err))
               : (int)os_spawn_status(&end);
}

/* If rank 0 fails or is lost, the scheduler stops this rank. Up to 999 ranks ask, so they slow down while it starts. */
static int hold_for_first_rank(void)
{
    for (uint32_t pause_us = RETRY_US;; usleep(pause_us), pause_us += pause_us < RETRY_MAX_US ? pause_us / 2 : 0) {
        struct spawned process = {0};
        struct spawn_end end;
        struct task_row first;
        err_t err = control_allocation_first(control(), number_in("SHOAL_JOB"), &first);
        if (err == E_NO_RIGHT)
            return fail("%s", control()->error);
        if (err || first.state < TASK_RUNNING)
            continue;
        process.process_id = first.process_id;
        if (first.state == TASK_ENDED)
            err = E_NOT_FOUND;
        else
            err = find_process(first.process_id, &process.control);
        control_close(control());
        if (!err)
            err = os_spawn_wait(&process, DEADLINE_NEVER, &end);
        os_handle_close(process.control);
        if (!err || err == E_NOT_FOUND)
            return 0;
    }
}

/* Signals for the job are meant for its steps. */
static int hold(uint64_t caller)
{
    sigset_t others;
    sigfillset(&others);
    sigdelset(&others, SIGTERM);
    sigprocmask(SIG_SETMASK, &others, NULL);
    if (caller)
        return hold_for_caller(caller);
    return hold_for_first_rank();
}

/* ---- variables ---- */

static bool load_variables(const struct start *s)
{
    char path[STORE_PATH_MAX];
    struct stat status;
    snprintf(path, sizeof path, "%s/%s", getenv("SHOAL_SCRATCH") ? getenv("SHOAL_SCRATCH") : ".", s->env_file);
    FILE *file = fopen(path, "r");
    if (!file || fstat(fileno(file), &status) != 0)
        return false;
    const size_t bytes = (size_t)status.st_size;
    char *text = resize(NULL, bytes + 1);
    bool is_loaded = fread(text, 1, bytes, file) == bytes;
    fclose(file);
    text[bytes] = 0;
    for (char *at = text; is_loaded && at < text + bytes; at += strlen(at) + 1)
        is_loaded = putenv(at) == 0;
    for (size_t i = 0; is_loaded && i < s->variable_count; i++)
        is_loaded = putenv(s->variables[i]) == 0;
    return is_loaded;
}

/* As in Slurm. The submitter's directory may exist only on its node, or in its environment there. Another account's
 * task may also have created a private one of that name. */
static void provide_temporary_directory(void)
{
    const char *path = getenv("TMPDIR");
    if (!path || path[0] != '/' || strcmp(path, "/tmp") == 0)
        return;
    const bool exists = access(path, F_OK) == 0 || mkdir(path, 0700) == 0 || errno == EEXIST;
    if (exists && access(path, W_OK | X_OK) == 0)
        return;
    fail("warning: TMPDIR is /tmp, since %s cannot be %s: %s", path, exists ? "written" : "created", strerror(errno));
    set_variable("TMPDIR", "/tmp");
}

static bool provide_private_directory(const char *path)
{
    struct stat s;
    (void)mkdir(path, 0700);
    return path[0] == '/' && lstat(path, &s) == 0 && S_ISDIR(s.st_mode) && s.st_uid == getuid() &&
           access(path, W_OK) == 0;
}

/* The submitter's is usually below /run/user, and exists only on its node. */
static void provide_runtime_directory(void)
{
    char other[sizeof "/tmp/runtime-4294967295-XXXXXX"];
    const char *path = getenv("XDG_RUNTIME_DIR");
    if (!path || access(path, W_OK | X_OK) == 0 || provide_private_directory(path))
        return;
    snprintf(other, sizeof other, "/tmp/runtime-%u", getuid());
    if (provide_private_directory(other) || mkdtemp(strcat(other, "-XXXXXX")))
        set_variable("XDG_RUNTIME_DIR", "%s", other);
    else
        unsetenv("XDG_RUNTIME_DIR");
}

/* A member may have moved since its start. */
static void name_members(void)
{
    uint32_t nodes[SCHED_MEMBERS_MAX];
    members_replace_nodes();
    for (uint32_t index = 0; index < members_count(); index++)
        nodes[index] = index + 1;
    set_variable("SLURM_JOB_NODELIST", "%s", slurm_node_list(nodes, members_count()));
    set_variable("SLURM_NODELIST", "%s", getenv("SLURM_JOB_NODELIST"));
}

/* ---- streams ---- */

static struct pattern_values values_of_task(const struct start *s)
{
    const bool has_indices = getenv("SHOAL_INDEX");
    const uint32_t rank = (uint32_t)number_in("SHOAL_RANK");
    const uint64_t job = number_in("SHOAL_JOB");
    const char *name = s->title ? s->title : getenv("SHOAL_JOB_NAME");
    const bool needs_names =
        !s->is_step || s->streams[0] || s->streams[1] || s->streams[2]; /* each is a cluster call */
    return (struct pattern_values){.id = has_indices ? sched_task_id(job, rank) : job,
                                   .job = job,
                                   .index = has_indices ? (uint32_t)number_in("SHOAL_INDEX") : rank,
                                   .rank = has_indices ? 0 : rank,
                                   .name = name ? name : "",
                                   .owner = needs_names ? slurm_user_name(slurm_own_user()) : "",
                                   .node = needs_names ? slurm_own_node_name() : ""};
}

static bool move_to(int target, int fd)
{
    return fd == target || (fd >= 0 && dup2(fd, target) == target && close(fd) == 0);
}

static bool open_as(int target, const char *path, int flags)
{
    return move_to(target, open(path, flags, 0666));
}

/* The standard output is open already. Two paths can lead to one file. */
static bool is_output(const char *path, const char *output_path)
{
    struct stat named, output;
    if (strcmp(path, output_path) == 0)
        return true;
    return stat(path, &named) == 0 && fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(named.st_mode) &&
           named.st_dev == output.st_dev && named.st_ino == output.st_ino;
}

/* Without a file of its own, the standard error goes with the output. Writes append, so tasks can share a file. */
static bool open_streams(const struct start *s, const struct pattern_values *values)
{
    static char paths[3][STORE_PATH_MAX];
    const int of_task = s->is_watched ? O_TASK_OUTPUT : 0;
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        const int writing = O_WRONLY | O_CREAT | O_APPEND | (s->appends || s->is_shared[fd] ? 0 : O_TRUNC);
        errno = ENAMETOOLONG;
        if (s->streams[fd] && !pattern_expand(s->streams[fd], values, paths[fd], sizeof paths[fd]))
            return fail("%s: %s", s->streams[fd], strerror(errno)), false;
        const bool joins = fd == STDERR_FILENO && s->streams[STDOUT_FILENO] &&
                           (s->streams[fd] ? is_output(paths[fd], paths[STDOUT_FILENO]) : !s->is_step);
        const int open_flags = fd == STDIN_FILENO ? O_RDONLY : writing | of_task;
        bool cannot_open;
        if (joins)
            cannot_open = dup2(STDOUT_FILENO, fd) != fd;
        else if (s->is_own[fd] && move_to(fd, own_output_open(paths[fd], number_in("SHOAL_ATTEMPT") > 1)))
            cannot_open = false;
        else
            cannot_open = s->streams[fd] && !open_as(fd, paths[fd], open_flags);
        if (cannot_open) {
            fail("cannot open %s: %s", paths[fd], strerror(errno));
            return false;
        }
    }
    return true;
}

static int empty_shared_file(const struct start *s, const struct pattern_values *values)
{
    char path[STORE_PATH_MAX];
    struct stat status;
    const char *pattern = s->to_empty ? s->to_empty : s->to_empty_if_local;
    if (!pattern_expand(pattern, values, path, sizeof path))
        return fail("%s: %s", pattern, strerror(ENAMETOOLONG));
    if (stat(path, &status) != 0)
        return errno == ENOENT ? 0 : fail("cannot open %s: %s", path, strerror(errno));
    if (!S_ISREG(status.st_mode) || (s->to_empty_if_local && file_device_is_shared(status.st_dev)))
        return 0;
    const int fd = open(path, O_WRONLY | O_TRUNC);
    if (fd < 0 || fsync(fd) != 0 || close(fd) != 0)
        return fail("cannot open %s: %s", path, strerror(errno));
    return 0;
}

/* `end` has a cause, a code and a peak. */
static void print_end(int fd, const struct pattern_values *values, const char *what, char *end)
{
    char text[CONTROL_TEXT_BYTES];
    struct control_end e = {.node = slurm_own_node()};
    e.cause = (uint32_t)strtoul(end, &end, 10);
    e.code = (uint32_t)strtoul(end, &end, 10);
    e.peak_bytes = strtoull(end, NULL, 10);
    dprintf(fd, "slurmstepd-%s: error: job %llu %s: %s%s\n", values->node, (unsigned long long)values->id, what,
            control_end_text(&e, text), e.cause == EXIT_MEMORY ? " (oom-kill)" : "");
}

/* The runner has started this program once more, after it has stopped the script. See runner/output/notice.c. */
static int write_notice(const struct start *s, const struct pattern_values *values, const char *cause)
{
    char path[STORE_PATH_MAX];
    const char *pattern = s->streams[s->streams[STDERR_FILENO] ? STDERR_FILENO : STDOUT_FILENO];
    const bool has_file = pattern && pattern_expand(pattern, values, path, sizeof path) &&
                          open_as(STDOUT_FILENO, path, O_WRONLY | O_APPEND | O_NONBLOCK);
    char *end = getenv("SHOAL_END");
    if (has_file) /* a write error must not reach the log either */
        (void)dup2(STDOUT_FILENO, STDERR_FILENO);
    if (end && has_file) /* a job without space would wait until its log is stored */
        print_end(STDOUT_FILENO, values, "has failed", end);
    if (cause) /* without the file, the job's log gets it */
        printf("slurmstepd-%s: error: *** JOB %llu ON %s CANCELLED AT %s%s ***\n", values->node,
               (unsigned long long)values->id, values->node, slurm_date((uint64_t)time(NULL), ""), cause);
    return 0;
}

/* ---- the command ---- */

static int become(const struct start *s, char **words)
{
    char path[STORE_PATH_MAX];
    control_close(control()); /* a connection would keep the task from being saved */
    inherited_apply_limits();
    exec_command(words);
    if (errno == ENOENT && !strchr(words[0], '/') && !shoal_root()) { /* the submission has found it there */
        snprintf(path, sizeof path, "/bin/%s", words[0]);
        execv(path, words);
    }
    if (errno == ENOENT && s->is_step && !strchr(words[0], '/') && access(words[0], F_OK) == 0) {
        words[0] = text_of("./%s", words[0]);
        exec_command(words);
    }
    const int error = errno;
    const char *cause = strerror(error);
    if (error == ENOENT && strchr(words[0], '/') && access(words[0], F_OK) == 0)
        cause = exec_lacks_loader(words[0]) ? EXEC_NO_LOADER : "its interpreter does not exist";
    fail("%s: %s", words[0], cause);
    if (s->is_step)
        return error;
    return error == ENOENT ? STATUS_NO_PROGRAM : STATUS_NOT_STARTED;
}

/* For `job exec`. It may lead one already, and its input may be no terminal. */
static void lead_session(void)
{
    (void)setsid();
    (void)ioctl(STDIN_FILENO, TIOCSCTTY, 0);
}

static bool enter_own_directory(void)
{
    char path[STORE_PATH_MAX];
    if (chdir(shoal_directory_name(path)) == 0)
        return true;
    fail("cannot start in %s: %s", path, strerror(errno));
    return false;
}

static bool read_variable(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    struct start *s = option->context;
    s->variables = resize(s->variables, (s->variable_count + 1) * sizeof *s->variables);
    s->variables[s->variable_count++] = (char *)value;
    return true;
}

int task_start_run(int argc, char **argv)
{
    struct start s = {0};
    bool checks_directory = false;
    const struct cli_option task_options[] = {
        CLI_TEXT("env-file", 0, &s.env_file),
        CLI_CALL("env", 0, CLI_VALUE, read_variable, &s),
        CLI_TEXT("input", 0, &s.streams[STDIN_FILENO]),
        CLI_TEXT("output", 0, &s.streams[STDOUT_FILENO]),
        CLI_TEXT("error", 0, &s.streams[STDERR_FILENO]),
        CLI_TEXT("title", 0, &s.title),
        CLI_TEXT("partition", 0, &s.partition),
        CLI_FLAG("append", 0, &s.appends),
        CLI_FLAG("shared-output", 0, &s.is_shared[STDOUT_FILENO]),
        CLI_FLAG("shared-error", 0, &s.is_shared[STDERR_FILENO]),
        CLI_TEXT("empty", 0, &s.to_empty),
        CLI_TEXT("empty-local", 0, &s.to_empty_if_local),
        CLI_FLAG("not-emptied", 0, &s.is_not_emptied),
        CLI_FLAG("own-output", 0, &s.is_own[STDOUT_FILENO]),
        CLI_FLAG("own-error", 0, &s.is_own[STDERR_FILENO]),
        CLI_FLAG("watched", 0, &s.is_watched),
        CLI_FLAG("undone", 0, &s.is_undone),
        CLI_FLAG("await-nodes", 0, &s.awaits_nodes),
        CLI_FLAG("slurm", 0, &s.is_slurm),
        CLI_FLAG("step", 0, &s.is_step),
        CLI_FLAG("session", 0, &s.leads_session),
        CLI_FLAG("check-directory", 0, &checks_directory),
        CLI_FLAG("hold", 0, &s.holds),
        CLI_FLAG("member", 0, &s.is_member),
        CLI_NUMBER("caller", 0, &s.caller, 1, UINT64_MAX),
        CLI_END,
    };
    if (!parse_words(argv + 1, task_options, CLI_OPTIONS_FIRST, 0, CLI_ANY) || s.holds == (parsed.count > 0))
        return usage();
    if (s.holds && s.is_member)
        holder_run();
    if (s.holds)
        return hold(s.caller);
    if (s.leads_session)
        lead_session();
    if (checks_directory && !enter_own_directory())
        return STATUS_NOT_STARTED;
    if (s.env_file && !load_variables(&s))
        return fail("cannot read the job's variables: %s", strerror(errno)), STATUS_NOT_STARTED;
    inherited_apply_umask();
    const struct pattern_values values = values_of_task(&s);
    if (s.to_empty || s.to_empty_if_local)
        return empty_shared_file(&s, &values);
    if (s.is_slurm && (getenv("SHOAL_NOTICE") || getenv("SHOAL_END")))
        return write_notice(&s, &values, getenv("SHOAL_NOTICE"));
    if (s.is_step)
        set_variable("SLURM_TASK_PID", "%d", (int)getpid());
    if (s.is_not_emptied || !open_streams(&s, &values)) {
        if (s.is_slurm)
            raise(SIGNAL_NO_STREAM);
        return STATUS_NOT_STARTED;
    }
    char *earlier_end = getenv("SHOAL_EARLIER_END");
    if (earlier_end) {
        print_end(STDERR_FILENO, &values, "starts again", earlier_end);
        unsetenv("SHOAL_EARLIER_END");
    }
    if (s.is_slurm && s.is_undone)
        dprintf(STDERR_FILENO,
                "slurmstepd-%s: job %llu starts afresh; what it had written is in " UNDONE_ROOT "/%llu\n", values.node,
                (unsigned long long)values.id, (unsigned long long)values.job);
    const struct control_allocation *allocation = s.awaits_nodes ? allocation_current() : NULL;
    if (s.is_slurm)
        slurm_set_batch_variables(&values, allocation);
    if (s.is_slurm && s.partition) /* an update may have changed it */
        set_variable("SLURM_JOB_PARTITION", "%s", slurm_partition_on(s.partition, slurm_own_node()));
    if (s.is_slurm && members_count())
        name_members();
    inherited_drop_sockets();
    if (s.is_slurm || s.is_step)
        provide_temporary_directory();
    provide_runtime_directory();
    return become(&s, s.is_slurm ? inherited_arguments(parsed.operands) : parsed.operands);
}
