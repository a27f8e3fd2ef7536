/* A task's own files: its scratch directory, and its line of --each.
 *
 * The job server has the admin role, and a task's owner can put links into the scratch directory. So the server fills
 * the directory before it gives it away, and takes it back before it removes it. */
#include <errno.h>
#include <idl/names.h>
#include <idl/scratch.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runner/runner.h"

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
    while (lines < job->spec.count) {
        const int c = getc_unlocked(list);
        if (c == EOF)
            break;
        offset++;
        if (c == '\n' && ++lines % LIST_STEP == 0)
            job->list_offsets[lines / LIST_STEP] = offset;
    }
    if (ferror(list))
        return errno;
    return lines < job->spec.count ? EBADMSG : 0;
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
        err_t err = E_OK;
        if (!list || strcmp(list, name) != 0)
            err = names_clone(node_names(), DEADLINE_NEVER, copy, own);
        if (err)
            return err == E_FULL ? ENOSPC : EIO;
    }
    return 0;
}

static err_t reserve_files(const struct task *task, uint64_t bytes)
{
    bool reserves = task->job->spec.memory_bytes;
    if (reserves)
        return names_reserve(node_names(), DEADLINE_NEVER, bytes, runner.node_bytes, task->scratch);
    return E_OK;
}

uint64_t scratch_bytes(const struct task *task)
{
    uint64_t bytes;
    return names_usage(node_names(), DEADLINE_NEVER, task->scratch, &bytes) ? 0 : bytes;
}

/* A directory with a view gets no inputs, so it can be its owner's from the start. */
static err_t begin_scratch(struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    static_assert(sizeof task->view > SCRATCH_BEGIN_DIRECTORY_MAX, "a view's path");
    return scratch_begin(node_names(), DEADLINE_NEVER, (uint64_t)spec->scratch_mib << 20, spec->memory_bytes,
                         task->row.job, cluster_user(spec->classes), task_needs_view(task), spec->movable,
                         task->scratch, task->view);
}

/* A movable task has the same one on every node. */
static int make_scratch(struct task *task)
{
    uid_t owner = cluster_user(task->job->spec.classes);
    snprintf(task->scratch, sizeof task->scratch,
             task->job->spec.movable ? STAGING_ROOT "/%llu.rank%u" : STAGING_ROOT "/%llu.%u",
             (unsigned long long)task->row.job, task->job->spec.movable ? task->row.rank : task->row.allocation);
    err_t err = begin_scratch(task);
    if (err == E_NO_ENTRY && (mkdir(STAGING_ROOT, 0755) == 0 || errno == EEXIST))
        err = begin_scratch(task);
    else if (err == E_NO_ENTRY)
        return errno;
    if (err)
        return err == E_FULL ? ENOSPC : EIO;
    if (task->job->spec.scratch_mib && sched_spec_note(&task->job->spec, SCHED_NOTE_TMP) &&
        scratch_soften(node_names(), DEADLINE_NEVER, task->scratch))
        return EIO;
    int error = EIO;
    if (!reserve_files(task, task->job->spec.memory_bytes))
        error = copy_inputs(task);
    if (!error && owner != OWNER_ADMIN && !task->view[0] && chown(task->scratch, owner, owner) != 0)
        error = errno;
    return error;
}

int scratch_make(struct task *task)
{
    const int error = make_scratch(task);
    task->lacks_tmp = error == ENOSPC;
    return error;
}

static bool remove_with(const struct task *task, const char *names, size_t bytes)
{
    const char *view = strcmp(task->view, task->scratch) != 0 ? task->view : "";
    return scratch_end(node_names(), DEADLINE_NEVER, view, task->scratch, names, (uint32_t)bytes) == E_OK;
}

/* Most tasks leave only their inputs, and a walk of the tree costs a dozen calls more. It also ends the task's view.
 * False: the task has left other files, or has changed an input. Only those are still there. */
static bool remove_without_walk(const struct task *task)
{
    char names[SCRATCH_END_NAMES_MAX];
    size_t used = 0;
    SCHED_EACH_ITEM(input, &task->job->spec, SCHED_FILE)
    {
        const char *name = input + SCHED_HASH_CHARS;
        if (strlen(name) >= sizeof names - used) {
            if (remove_with(task, names, used))
                return true;
            used = 0;
        }
        if (strlen(name) < sizeof names)
            used = (size_t)(stpcpy(names + used, name) + 1 - names);
    }
    return remove_with(task, names, used);
}

void scratch_remove(struct task *task)
{
    const bool is_removed = !task->scratch[0] || remove_without_walk(task);
    results_keep(task, !is_removed);
    if (is_removed)
        return;
    (void)reserve_files(task, 0);
    directory_keep_files(task);
    while (store_remove_users_tree(task->scratch) == ENOMEM)
        pause_ms(RETRY_MS);
}
