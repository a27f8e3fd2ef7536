/* A task's working directory, and what becomes of the files that it leaves there.
 *
 * Release 0.2 ran a job without inputs in /tmp, and its scripts look for their files there. Release 0.3 gave the tasks
 * of an array a directory each. So a task that may have others beside it gets a view
 * (user/servers/names/paths/views.c), and its own files go to /tmp when it ends. Only a file that the task has meant to
 * overwrite replaces another.
 *
 * The job server has the admin role. It reaches the task's files with the task's role, in a server that follows no
 * links. */
#include <abi/directory.h>
#include <base/try.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/directory.h>
#include <idl/names.h>
#include <shoal/fd.h>
#include <unistd.h>

#include "runner/runner.h"

#define EARLIER_FILES_MAX 9u /* of one name */

#define COPY_BYTES 65536u

static bool works_in_tmp(const struct local_job *job)
{
    return !sched_spec_directory(&job->spec) && !job->directory[0] && !cluster_account(job->spec.classes) &&
           !sched_item_next(&job->spec, SCHED_IMAGE, NULL) && !job->spec.mpi;
}

bool task_has_no_other_directory(const struct task *task)
{
    return !sched_spec_directory(&task->job->spec) && !works_in_tmp(task->job);
}

bool task_needs_view(const struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    const bool is_alone = (task->row.count == 1 || spec->per_node == 1) && !spec->movable;
    return !is_alone && works_in_tmp(task->job);
}

const char *task_directory(const struct task *task)
{
    const char *named = sched_spec_directory(&task->job->spec);
    if (named)
        return strcmp(named, SCHED_SCRATCH) == 0 ? task->scratch : named;
    if (task->view[0])
        return task->view;
    return works_in_tmp(task->job) ? TMP_MOUNT : task->scratch;
}

err_t directory_check(struct task *task)
{
    const struct sched_spec *spec = &task->job->spec;
    if (!sched_item_next(spec, SCHED_GIVEN_DIRECTORY, NULL) || sched_item_next(spec, SCHED_IMAGE, NULL))
        return E_OK;
    /* In /data, stat would read all shards of the directory to count its links. */
    const int fd = open(task_directory(task), O_RDONLY | O_DIRECTORY), error = fd < 0 ? errno : 0;
    if (fd >= 0)
        close(fd);
    task->works_on_nfs = error == EHOSTUNREACH; /* see shoal_net_refuse */
    if (!error || task->works_on_nfs)
        return E_OK;
    output_note(task, "cannot start in %s: %s", task_directory(task), strerror(error));
    return error == ENOTDIR ? E_NOT_DIRECTORY : E_NO_ENTRY;
}

/* ---- keeping its files ---- */

struct leaving {
    handle_t names; /* with the task's role */
    struct task *task;
    uint32_t replaced;
    char first_replaced[128];
};

void task_fail_to_keep(struct task *task, const char *what, const char *why)
{
    output_note(task, "cannot keep %s: %s", what, why);
    if (task->end.cause == EXIT_EXITED && !task->end.code)
        task->end.code++;
}

static int copy_rest(int from, int to)
{
    char *buffer = malloc(COPY_BYTES);
    ssize_t count = buffer ? 1 : -1;
    while (count > 0) {
        count = read(from, buffer, COPY_BYTES);
        if (count <= 0)
            break;
        for (ssize_t done = 0, total = count; done < total && count > 0; done += count)
            count = write(to, buffer + done, (size_t)(total - done));
    }
    const int error = count < 0 ? errno : 0;
    free(buffer);
    return error;
}

static err_t open_as_task(const struct leaving *l, const char *path, uint32_t flags, int *fd_out)
{
    handle_t file;
    const err_t err = names_open(l->names, DEADLINE_NEVER, flags | OPEN_NO_WAIT, 0, path, &file, NULL, NULL);
    *fd_out = err ? -1 : shoal_fd_open(file);
    return err || *fd_out >= 0 ? err : E_FULL;
}

static err_t append_file(const struct leaving *l, const char *path, const char *target)
{
    int from, to = -1;
    err_t err = open_as_task(l, path, OPEN_READ, &from);
    if (!err)
        err = open_as_task(l, target, OPEN_WRITE | OPEN_APPEND | OPEN_CREATE, &to);
    int error = 0;
    if (!err)
        error = copy_rest(from, to);
    if (error)
        err = error == ENOSPC ? E_FULL : E_IO;
    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    if (err)
        return err;
    return names_unlink(l->names, DEADLINE_NEVER, false, path);
}

static err_t move_to_free_name(const struct leaving *l, const char *path, const char *target)
{
    return directory_rename_at(l->names, DEADLINE_NEVER, RENAME_FLAG_NO_REPLACE, path, target, l->names, l->names);
}

static void count_replaced(struct leaving *l, const char *target)
{
    if (!l->replaced++)
        strlcpy(l->first_replaced, target, sizeof l->first_replaced);
}

/* A task is not meant to see what other tasks have left, so the name is for the newest result. The number of earlier
 * ones is limited, since an array would fill the node's memory with them. */
static err_t supersede(struct leaving *l, const char *path, const char *target, char beside[STORE_PATH_MAX])
{
    err_t err = E_EXISTS;
    for (uint32_t n = 1; n <= EARLIER_FILES_MAX && err == E_EXISTS; n++) {
        snprintf(beside, STORE_PATH_MAX, "%s.~%u~", target, n);
        err = move_to_free_name(l, target, beside);
    }
    if (err == E_EXISTS)
        count_replaced(l, target);
    else if (err)
        return err;
    else
        output_note(l->task, "an earlier task's %s on node %u is now %s", target, l->task->row.node, beside);
    return names_rename(l->names, DEADLINE_NEVER, path, target);
}

static err_t give_way(const struct leaving *l, const char *path, const char *target, char beside[STORE_PATH_MAX])
{
    snprintf(beside, STORE_PATH_MAX, "%s.~%llu.%u~", target, (unsigned long long)l->task->row.job,
             l->task->row.allocation);
    const err_t err = move_to_free_name(l, path, beside);
    if (err)
        return err;
    output_note(l->task, "this task has not seen the contents of %s on node %u, so its own file is %s", target,
                l->task->row.node, beside);
    task_fail_to_keep(l->task, target, "it exists; use an absolute path to update it");
    return E_OK;
}

/* The task has opened the name and has not seen the target's contents. */
static err_t keep_both(struct leaving *l, const char *path, const char *target)
{
    struct file_attributes own;
    bool is_left;
    err_t err = names_attributes(l->names, DEADLINE_NEVER, path, &own, sizeof own, NULL);
    if (err || !own.bytes)
        return err;
    TRY(names_origin(node_names(), DEADLINE_NEVER, target, NULL, &is_left));
    char *beside = malloc(STORE_PATH_MAX);
    if (!beside)
        return E_NO_MEMORY;
    if (is_left)
        err = supersede(l, path, target, beside);
    else
        err = give_way(l, path, target, beside);
    free(beside);
    return err;
}

/* E_NOT_EMPTY: both are directories. */
static err_t move_file(struct leaving *l, const char *path, const char *target)
{
    struct file_attributes old = {0};
    bool appended, only_opened;
    TRY(names_leave(node_names(), DEADLINE_NEVER, l->task->row.job, path, &appended));
    err_t err = move_to_free_name(l, path, target);
    if (err != E_EXISTS)
        return err;
    if (names_attributes(l->names, DEADLINE_NEVER, target, &old, sizeof old, NULL) != E_OK)
        return move_to_free_name(l, path, target);
    if (appended && old.kind == FILE_REGULAR)
        return append_file(l, path, target);
    TRY(names_origin(node_names(), DEADLINE_NEVER, path, &only_opened, NULL));
    if (only_opened)
        return keep_both(l, path, target);
    err = names_rename(l->names, DEADLINE_NEVER, path, target);
    if (!err && old.kind != FILE_DIRECTORY)
        count_replaced(l, target);
    return err;
}

static int move_entry(const char *path, void *context)
{
    static struct os_mutex moving; /* no other task's file arrives between the look at a name and its use */
    struct leaving *l = context;
    char *target = malloc(STORE_PATH_MAX);
    if (!target)
        return ENOMEM;
    snprintf(target, STORE_PATH_MAX, TMP_MOUNT "%s", path + strlen(l->task->scratch));
    os_mutex_lock(&moving);
    const err_t err = move_file(l, path, target);
    os_mutex_unlock(&moving);
    if (err && err != E_NOT_EMPTY)
        task_fail_to_keep(l->task, target, os_error_text(err));
    free(target);
    return err == E_NOT_EMPTY ? store_each_entry(path, move_entry, context) : 0;
}

static void note_replaced(const struct leaving *l)
{
    char others[32] = "";
    if (l->replaced > 1)
        snprintf(others, sizeof others, " and %u more", l->replaced - 1);
    output_note(l->task, "this task has replaced %s%s on node %u; use --directory scratch for temporary files",
                l->first_replaced, others, l->task->row.node);
}

static void move_to_tmp(struct task *task)
{
    struct spawn role = {.deadline = DEADLINE_NEVER, .handles[STARTUP_CLUSTER] = task->job->cluster};
    const err_t err = os_spawn_role(&role, !(task->job->spec.classes & CLUSTER_MAY_ADMIN));
    struct leaving l = {.names = role.handles[STARTUP_NAMES], .task = task};
    int error = 0;
    while (!err) {
        error = store_each_entry(task->scratch, move_entry, &l);
        if (error != ENOMEM)
            break;
        pause_ms(RETRY_MS);
    }
    if (err || error)
        task_fail_to_keep(task, "its files in " TMP_MOUNT, err ? os_error_text(err) : strerror(error));
    if (l.replaced)
        note_replaced(&l);
    os_handle_close(role.handles[STARTUP_NAMES]);
    os_handle_close(role.service);
}

void directory_keep_files(struct task *task)
{
    if (task->view[0] && !task->exceeds_memory && task->end.cause < TASK_MOVED)
        move_to_tmp(task);
}
