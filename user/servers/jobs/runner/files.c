/* A task's own files: its scratch directory, and its line of --each. */
#include <errno.h>
#include <idl/names.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runner.h"

int list_index(struct local_job *job)
{
    char path[STORE_PATH_MAX];
    const char *name = sched_item_next(&job->spec, SCHED_LIST, NULL);
    if (!name)
        return 0;
    snprintf(path, sizeof path, "%s/%s", job->directory, name);
    if (job->list)
        fclose(job->list);
    free(job->list_offsets);
    job->list_offsets = calloc(job->spec.count / LIST_STEP + 1, sizeof job->list_offsets[0]);
    FILE *list = job->list = job->list_offsets ? fopen(path, "r") : NULL;
    if (!list)
        return errno;
    uint32_t lines = 0, offset = 0;
    for (int c; lines < job->spec.count && (c = getc_unlocked(list)) != EOF;) {
        offset++;
        if (c == '\n' && ++lines % LIST_STEP == 0)
            job->list_offsets[lines / LIST_STEP] = offset;
    }
    return ferror(list) ? errno : lines < job->spec.count ? EBADMSG : 0;
}

int list_item(const struct task *task, char **item_out)
{
    struct local_job *job = task->job;
    *item_out = NULL;
    if (!job->list_offsets)
        return 0;
    if (task->row.rank >= job->spec.count)
        return ERANGE;
    char *line = malloc(SCHED_LINE_MAX + sizeof "\n");
    if (!line)
        return ENOMEM;
    os_mutex_lock(&job->staging);
    int error = fseek(job->list, job->list_offsets[task->row.rank / LIST_STEP], SEEK_SET) != 0 ? errno : 0;
    for (uint32_t left = task->row.rank % LIST_STEP + 1; left && !error; left--)
        if (!fgets(line, SCHED_LINE_MAX + sizeof "\n", job->list) || !strchr(line, '\n'))
            error = EBADMSG;
    os_mutex_unlock(&job->staging);
    if (error) {
        free(line);
        return error;
    }
    line[strcspn(line, "\n")] = 0;
    *item_out = line;
    return 0;
}

static int copy_inputs(const struct task *task)
{
    char copy[STORE_PATH_MAX], own[STORE_PATH_MAX];
    const char *list = sched_item_next(&task->job->spec, SCHED_LIST, NULL);
    SCHED_EACH_ITEM(input, &task->job->spec, SCHED_FILE)
    {
        const char *name = input + SCHED_HASH_CHARS;
        snprintf(copy, sizeof copy, "%s/%s", task->job->directory, name);
        snprintf(own, sizeof own, "%s/%s", task->scratch, name);
        err_t err = list && strcmp(list, name) == 0 ? E_OK : names_clone(node_names(), DEADLINE_NEVER, copy, own);
        if (err)
            return err == E_FULL ? ENOSPC : EIO;
    }
    return 0;
}

static err_t reserve_files(const struct task *task, uint64_t bytes)
{
    bool reserves = task->job->spec.memory_bytes;
    return reserves ? names_reserve(node_names(), DEADLINE_NEVER, bytes, runner.node_bytes, task->scratch) : E_OK;
}

uint64_t scratch_bytes(const struct task *task)
{
    uint64_t bytes;
    return names_usage(node_names(), DEADLINE_NEVER, task->scratch, &bytes) ? 0 : bytes;
}

/* A movable task has the same one on every node. */
int scratch_make(struct task *task)
{
    uid_t owner = cluster_user(task->job->spec.classes);
    snprintf(task->scratch, sizeof task->scratch,
             task->job->spec.movable ? STAGING_ROOT "/%llu.rank%u" : STAGING_ROOT "/%llu.%u",
             (unsigned long long)task->row.job, task->job->spec.movable ? task->row.rank : task->row.allocation);
    if (mkdir(task->scratch, 0750) != 0 &&
        (errno != ENOENT || (mkdir(STAGING_ROOT, 0755) != 0 && errno != EEXIST) || mkdir(task->scratch, 0750) != 0))
        return errno;
    int error = reserve_files(task, task->job->spec.memory_bytes) ? EIO : copy_inputs(task);
    return error ? error : owner != OWNER_ADMIN && chown(task->scratch, owner, owner) != 0 ? errno : 0;
}

/* Release 0.2 ran such a job in /tmp, and its scripts look for their results there. */
static bool leaves_files_in_tmp(const struct local_job *job)
{
    return !job->directory[0] && !cluster_account(job->spec.classes) &&
           !sched_item_next(&job->spec, SCHED_IMAGE, NULL) && !sched_item_next(&job->spec, SCHED_DIRECTORY, NULL) &&
           !job->spec.mpi;
}

const char *task_directory(const struct task *task)
{
    const char *given = sched_item_next(&task->job->spec, SCHED_DIRECTORY, NULL);
    bool is_alone = (task->row.count == 1 || task->job->spec.per_node == 1) && !task->job->spec.movable;
    return given ? given : is_alone && leaves_files_in_tmp(task->job) ? TMP_MOUNT : task->scratch;
}

struct move {
    handle_t names; /* with the task's role. That server follows no links */
    struct task *task;
};

static void fail_to_keep(struct task *task, const char *what, const char *why)
{
    output_note(task, "cannot keep %s: %s", what, why);
    task->end.code += task->end.cause == EXIT_EXITED && !task->end.code;
}

static int move_entry(const char *path, void *context)
{
    const struct move *move = context;
    char *target = malloc(STORE_PATH_MAX);
    if (!target)
        return ENOMEM;
    snprintf(target, STORE_PATH_MAX, TMP_MOUNT "%s", path + strlen(move->task->scratch));
    err_t err = names_rename(move->names, DEADLINE_NEVER, path, target);
    if (err && err != E_NOT_EMPTY)
        fail_to_keep(move->task, target, os_error_text(err));
    free(target);
    return err == E_NOT_EMPTY ? store_each_entry(path, move_entry, context) : 0;
}

static void move_to_tmp(struct task *task)
{
    struct spawn role = {.deadline = DEADLINE_NEVER, .handles[STARTUP_CLUSTER] = task->job->cluster};
    const err_t err = os_spawn_role(&role, !(task->job->spec.classes & CLUSTER_MAY_ADMIN));
    struct move move = {role.handles[STARTUP_NAMES], task};
    int error = 0;
    while (!err && (error = store_each_entry(task->scratch, move_entry, &move)) == ENOMEM)
        pause_ms(RETRY_MS);
    if (err || error)
        fail_to_keep(task, "its files in " TMP_MOUNT, err ? os_error_text(err) : strerror(error));
    os_handle_close(role.handles[STARTUP_NAMES]);
    os_handle_close(role.service);
}

void scratch_remove(struct task *task)
{
    if (!task->scratch[0] || rmdir(task->scratch) == 0)
        return;
    (void)reserve_files(task, 0);
    if (leaves_files_in_tmp(task->job) && task_directory(task) == task->scratch && task->end.cause != EXIT_MEMORY &&
        task->end.cause < TASK_MOVED)
        move_to_tmp(task);
    while (store_remove_users_tree(task->scratch) == ENOMEM)
        pause_ms(RETRY_MS);
}
