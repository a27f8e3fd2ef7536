/* Starts a task's process: its arguments, environment, limits and handles. */
#include <abi/launch.h>
#include <abi/mounts.h>
#include <abi/posix.h>
#include <base/assert.h>
#include <base/format.h>
#include <base/try.h>
#include <idl/control.h>
#include <images/start.h>
#include <jobs/sink.h>
#include <os/account.h>
#include <os/account_site.h>
#include <sched/indices.h>
#include <unistd.h>

#include "runner/steps/exec.h"
#include "runner/steps/steps.h"

#define START_MS      120000u
#define VARIABLES_MAX 24u /* that the runner sets, with the words around a health check */
#define WORD_EXTRA    96u /* the most that formatting adds to an item, and the longest of those variables */

/* Null-terminated vectors and their strings, in one allocation. */
struct words {
    char **vectors, **next;
    char *text, *end;
};

static bool words_init(struct words *w, const struct sched_spec *spec, const char *line)
{
    size_t count = VARIABLES_MAX + 2, text_bytes = 0;
    SCHED_EACH_ITEM(item, spec, 0)
    {
        if (!sched_item_reaches_process(item))
            continue;
        count++;
        text_bytes += strlen(item) + 2;
    }
    size_t bytes = count * (sizeof(char *) + WORD_EXTRA) + 2 * text_bytes + (line ? strlen(line) : 0);
    w->vectors = w->next = malloc(bytes);
    if (!w->vectors)
        return false;
    w->text = (char *)(w->vectors + count);
    w->end = (char *)w->vectors + bytes;
    return true;
}

__attribute__((format(printf, 2, 3))) static void add(struct words *w, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    *w->next++ = w->text;
    w->text += base_vformat(w->text, (size_t)(w->end - w->text), format, arguments) + 1;
    va_end(arguments);
    ASSERT(w->text <= w->end);
}

static char **make_arguments(struct words *w, const struct task *task)
{
    char **vector = w->next;
    SCHED_EACH_ITEM(item, &task->job->spec, 0)
    {
        if (sched_item_tag(item) == SCHED_ARG)
            add(w, "%s", item);
        else if (sched_item_tag(item) == SCHED_FILE_ARG)
            add(w, "%s/%s", task->scratch, item);
    }
    *w->next++ = NULL;
    return vector;
}

static char **make_check_arguments(struct words *w, const struct local_job *job)
{
    char **vector = w->next;
    add(w, "sh");
    add(w, "-c");
    add(w, "%s", sched_spec_health(&job->spec));
    *w->next++ = NULL;
    return vector;
}

static void add_binds(struct words *w, const struct task *task)
{
    if (!sched_item_next(&task->job->spec, SCHED_PATH, NULL))
        return;
    add(w, MOUNT_BINDS "=");
    SCHED_EACH_ITEM(path, &task->job->spec, SCHED_PATH)
    {
        char *end = w->text - 1;
        w->text += base_format(end, (size_t)(w->end - end), "%s\n%s%s\n", path, task->scratch, strrchr(path, '/'));
        ASSERT(w->text <= w->end);
    }
}

static bool sets_variable(const struct sched_spec *spec, const char *name_and_equals)
{
    SCHED_EACH_ITEM(variable, spec, SCHED_ENV)
    {
        if (strncmp(variable, name_and_equals, strlen(name_and_equals)) == 0)
            return true;
    }
    return false;
}

static void add_account(struct words *w, const struct sched_spec *spec)
{
    char name[ACCOUNT_NAME_MAX + 1], home[ACCOUNT_HOME_BYTES];
    if (!cluster_account(spec->classes) || os_account_name(job_server.cluster, cluster_account(spec->classes), name))
        return;
    os_account_home(job_server.cluster, cluster_account(spec->classes), name, home);
    if (!sets_variable(spec, "HOME="))
        add(w, "HOME=%s", home);
    if (!sets_variable(spec, "USER="))
        add(w, "USER=%s", name);
}

enum purpose { FOR_TASK, FOR_CHECK, FOR_LOGGED_CHECK, FOR_NOTICE, FOR_EMPTYING, FOR_EXEC };

/* For task-start, which removes it or starts no command. */
static void add_end(struct words *w, const struct task *task, enum purpose purpose)
{
    if (purpose == FOR_NOTICE && end_needs_notice(task))
        add(w, "SHOAL_END=%u %u %llu", task->end.cause, task->end.code, (unsigned long long)task->usage.peak_bytes);
    else if (purpose == FOR_TASK && task->row.cause == EXIT_NODE_LOST && task_is_slurms(task) &&
             !task->job->spec.checkpoint_ms)
        add(w, "SHOAL_EARLIER_END=%u %u 0", task->row.cause, task->row.code);
}

static char **make_environment(struct words *w, const struct task *task, const char *item, enum purpose purpose,
                               const char *notice, const char *terminal)
{
    const struct sched_spec *spec = &task->job->spec;
    char **vector = w->next;
    add(w, "SHOAL_JOB=%llu", (unsigned long long)task->row.job);
    add(w, "SHOAL_JOB_NAME=%s", sched_item_next(spec, SCHED_NAME, NULL));
    add(w, "SHOAL_RANK=%u", task->row.rank);
    add(w, "SHOAL_COUNT=%u", task->row.count);
    add(w, "SHOAL_ATTEMPT=%u", task->row.attempt);
    add(w, "SHOAL_NODE=%u", task->row.node);
    if (spec->agents_secret)
        add(w, "SHOAL_MPI_SECRET=%x", spec->agents_secret);
    if (spec->millicores)
        add(w, "SHOAL_CPUS=%u", (spec->millicores + 999) / 1000);
    add(w, "SHOAL_SCRATCH=%s", task->scratch);
    const char *indices = sched_item_next(spec, SCHED_INDICES, NULL);
    if (indices)
        add(w, "SHOAL_INDEX=%u", sched_rank_index(indices, task->row.rank));
    if (spec->allocation)
        add(w, "SHOAL_ALLOCATION=%llu", (unsigned long long)task->row.job);
    if (spec->movable && purpose == FOR_TASK)
        add(w, "SHOAL_MOVABLE=1");
    if (item)
        add(w, "SHOAL_ITEM=%s", item);
    if (task->job->directory[0])
        add(w, "SHOAL_FILES=%s", task->scratch);
    if (notice)
        add(w, "SHOAL_NOTICE=%s", notice);
    if (terminal && !sets_variable(spec, "TERM="))
        add(w, "TERM=%s", terminal);
    add_end(w, task, purpose);
    add_binds(w, task);
    SCHED_EACH_ITEM(variable, spec, SCHED_ENV)
    {
        add(w, "%s", variable);
    }
    add_account(w, spec);
    if (!sets_variable(spec, "PATH="))
        add(w, "PATH=/bin");
    *w->next++ = NULL;
    return vector;
}

/* Standard input is /dev/null unless `s` has one. A movable task cannot be saved with a file that others have open. */
static err_t spawn_alone(struct spawn *s, const struct task *task, struct spawned *process_out)
{
    struct role role;
    err_t err = role_open(task->job, s->deadline, !s->handles[STARTUP_STDIN], &role);
    if (err)
        return err;
    s->service = role.service;
    s->handles[STARTUP_NAMES] = role.names;
    s->handles[STARTUP_EXTRA] = runner.registration;
    if (!s->handles[STARTUP_STDIN])
        os_spawn_fd(s, STDIN_FILENO, role.null);
    err = os_spawn(s, process_out);
    role_close(&role);
    return err;
}

static err_t start_with_role(struct spawned *process, const struct role *role, uint64_t deadline)
{
    const err_t err =
        control_start_with(process->control, deadline, STARTUP_STDIN, STARTUP_EXTRA, role->null, runner.registration);
    if (err && !os_endpoint_is_alive(process->control) && os_spawn_find_again(process, deadline) == E_OK)
        return E_OK; /* the process server has ended between the start and its answer */
    return err;
}

/* Takes two calls. A message holds four handles, so the second call brings the other two. */
static err_t spawn_task_once(struct spawn s, struct task *task, struct spawned *process_out)
{
    struct role role;
    struct spawned process;
    TRY(role_share(task->job, s.deadline, &role));
    s.service = role.service;
    s.handles[STARTUP_NAMES] = role.names;
    s.held = true;
    err_t err = os_spawn(&s, &process);
    if (!err) {
        if (task_is_watched(task))
            err = watched_begin(task, process.control);
        if (!err)
            err = start_with_role(&process, &role, s.deadline);
        if (err)
            os_handle_close(process.control);
        else
            *process_out = process;
    }
    role_close(&role);
    return err;
}

/* After an error the task has not run, so the successor of a process server that has ended can be asked. */
static err_t spawn_task(struct spawn s, struct task *task, struct spawned *process_out)
{
    for (;;) {
        handle_t server;
        TRY(os_spawn_service(s.deadline, &server));
        const err_t err = spawn_task_once(s, task, process_out);
        const bool has_ended = err && !os_endpoint_is_alive(server);
        os_handle_close(server);
        if (!has_ended)
            return err;
    }
}

static err_t spawn_in_role(struct spawn *s, const struct task *task, struct spawned *process_out)
{
    s->handles[STARTUP_CLUSTER] = task->job->cluster;
    if (s->task && !s->held) /* only task_launch() starts that, and its task is no constant */
        return spawn_task(*s, (struct task *)task, process_out);
    return spawn_alone(s, task, process_out);
}

/* Returns a handle that the caller closes, or HANDLE_NONE if the task is in no image. */
static handle_t pass_root(struct spawn *s, const struct task *task)
{
    handle_t root;
    if (!sched_item_next(&task->job->spec, SCHED_IMAGE, NULL) ||
        control_root(task->process.control, s->deadline, &root))
        return HANDLE_NONE;
    os_spawn_fd(s, IMAGE_JOINED_FD, root);
    return root;
}

static err_t spawn_with_handles(struct spawn *s, const struct task *task, enum purpose purpose,
                                struct spawned *process_out)
{
    handle_t output = HANDLE_NONE, errors = HANDLE_NONE;
    const handle_t root = purpose == FOR_CHECK || purpose == FOR_LOGGED_CHECK ? pass_root(s, task) : HANDLE_NONE;
    uint64_t error_badge = purpose == FOR_CHECK ? BADGE_DISCARDS : task->badge + LOG_STDERR;
    err_t err = sink_open(job_server.endpoint, purpose == FOR_TASK ? task->badge + LOG_STDOUT : error_badge, &output);
    if (!err)
        err = sink_open(job_server.endpoint, error_badge, &errors);
    os_spawn_fd(s, STDOUT_FILENO, output);
    os_spawn_fd(s, STDERR_FILENO, errors);
    if (!err)
        err = spawn_in_role(s, task, process_out);
    os_handle_close(output);
    os_handle_close(errors);
    if (root)
        os_handle_close(root);
    return err;
}

/* A health check sees what its task sees, and is outside the task's limits. So is a run of task-start alone. */
static err_t launch(const struct task *task, const char *item, enum purpose purpose, const char *notice,
                    struct emptying emptying, struct spawned *process_out)
{
    const bool is_task = purpose == FOR_TASK, is_check = purpose == FOR_CHECK || purpose == FOR_LOGGED_CHECK;
    const struct local_job *job = task->job;
    char path[STORE_PATH_MAX];
    struct words words;
    if (!words_init(&words, &job->spec, item))
        return E_NO_MEMORY;
    struct spawn s = {.path = path,
                      .directory = task_directory(task),
                      .contained = true,
                      .task = is_task,
                      .held = is_task && (job->spec.movable || task_owes_undo(task)),
                      .cpu_millis = is_task ? job->spec.millicores : 0,
                      .memory_bytes = is_task ? job->spec.memory_bytes : 0,
                      .deadline = os_deadline_ms(START_MS)};
    s.arguments = is_check ? make_check_arguments(&words, job) : make_arguments(&words, task);
    s.environment = make_environment(&words, task, item, purpose, notice, NULL);
    char **command = task_command(task, is_check, emptying, s.directory, s.arguments);
    s.arguments = command;
    if (s.arguments)
        base_format(path, sizeof path, "%s%s", command[0][0] == '/' ? "" : "/bin/", command[0]);
    err_t err = E_NO_MEMORY;
    if (command)
        err = spawn_with_handles(&s, task, purpose, process_out);
    free(command);
    free(words.vectors);
    if (!err && !s.held && is_task)
        task_reserve(task);
    return err;
}

err_t task_launch(struct task *task, const char *item)
{
    TRY(directory_check(task));
    TRY(shared_output_empty(task, item));
    return launch(task, item, FOR_TASK, NULL, (struct emptying){0}, &task->process);
}

err_t health_check_launch(const struct task *task, const char *item, bool logged, struct spawned *check_out)
{
    return launch(task, item, logged ? FOR_LOGGED_CHECK : FOR_CHECK, NULL, (struct emptying){0}, check_out);
}

err_t notice_launch(const struct task *task, const char *item, const char *cause, struct spawned *process_out)
{
    return launch(task, item, FOR_NOTICE, cause, (struct emptying){0}, process_out);
}

err_t emptying_launch(const struct task *task, const char *item, struct emptying emptying, struct spawned *process_out)
{
    return launch(task, item, FOR_EMPTYING, NULL, emptying, process_out);
}

err_t helper_launch(const struct task *task, char *const *words, handle_t root, struct spawned *process_out)
{
    struct spawn s = {.path = words[0],
                      .arguments = words,
                      .environment = (char *[]){NULL},
                      .directory = "/",
                      .contained = true,
                      .deadline = os_deadline_ms(START_MS)};
    if (root)
        os_spawn_fd(&s, IMAGE_JOINED_FD, root);
    return spawn_with_handles(&s, task, FOR_NOTICE, process_out);
}

static err_t spawn_within(struct spawn *s, const struct task *task, struct spawned *process_out)
{
    const handle_t root = pass_root(s, task);
    if (!root && sched_item_next(&task->job->spec, SCHED_IMAGE, NULL) && !task_only_holds(task))
        return E_AGAIN;
    err_t err = spawn_in_role(s, task, process_out);
    os_handle_close(root);
    if (err || !s->held)
        return err;
    err = control_tree(process_out->control, s->deadline, TREE_CONTAINED | TREE_VISITOR, 0, 0, 0);
    if (!err)
        err = control_join(process_out->control, s->deadline, task->process.process_id);
    if (!err)
        err = control_start(process_out->control, s->deadline);
    if (err)
        os_handle_close(process_out->control);
    return err;
}

err_t exec_launch(const struct task *task, const struct exec *exec, struct spawned *process_out)
{
    const struct sched_spec *spec = &task->job->spec;
    struct words words;
    if (!words_init(&words, spec, task->item))
        return E_NO_MEMORY;
    char **command = exec_command_of(task, task_directory(task), exec->words);
    struct spawn s = {.path = TASK_START_PROGRAM,
                      .arguments = command,
                      .environment = make_environment(&words, task, task->item, FOR_EXEC, NULL, exec->terminal),
                      .directory = task_directory(task),
                      .contained = true,
                      .held = !spec->movable,
                      .cpu_millis = spec->movable ? spec->millicores : 0,
                      .memory_bytes = spec->movable ? spec->memory_bytes : 0,
                      .deadline = os_deadline_ms(START_MS)};
    for (uint32_t fd = 0; fd < 3; fd++)
        os_spawn_fd(&s, fd, exec->streams[fd]);
    err_t err = E_NO_MEMORY;
    if (command)
        err = spawn_within(&s, task, process_out);
    free(command);
    free(words.vectors);
    return err;
}
