/* An output file that several tasks of a job write is emptied once, before any of them runs. They all append.
 *
 * Tasks start in any order and on any node, so a *mark* in /data records that the file has been emptied. A runner locks
 * the mark, has `task-start` empty the file with the task's rights and view, and then gives the mark a size. It does
 * that through the locked descriptor, which fails if the lock has been lost. No task runs before the mark is durable,
 * so another runner can repeat all this after a failure.
 *
 * A file that each node has for itself has a mark for each node. */
#include <abi/roles.h>
#include <base/crc32c.h>
#include <base/try.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/control.h>
#include <jobs/output_files.h>
#include <sched/container.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runner/runner.h"

#define ALL_NODES 0u

static bool is_unwanted(const struct task *task)
{
    return __atomic_load_n(&task->row.stop, __ATOMIC_RELAXED) || runner.leaving;
}

/* Sets `lacks_output` if task-start has failed. It has then said why. */
static err_t empty_file(struct task *task, const char *item, struct emptying emptying)
{
    struct spawned process;
    struct spawn_end end;
    TRY(emptying_launch(task, item, emptying, &process));
    err_t err;
    do {
        err = os_spawn_wait(&process, os_deadline_ms(RETRY_MS), &end);
        if (err == E_FULL)
            pause_ms(RETRY_MS);
    } while (err && err != E_GONE && !is_unwanted(task));
    if (err && !control_kill(process.control, DEADLINE_NEVER, SIGKILL)) /* it must not outlive the lock */
        (void)os_spawn_wait(&process, DEADLINE_NEVER, &end);
    os_handle_close(process.control);
    if (err || end.cause != EXIT_EXITED)
        return E_IO;
    task->lacks_output = end.code != 0;
    return E_OK;
}

static bool is_set(const char *mark)
{
    struct stat status;
    return stat(mark, &status) == 0 && status.st_size;
}

/* Returns 0 with the lock, EALREADY if the mark is set, or another errno value. */
static int lock_unset(const struct task *task, const char *mark, int fd)
{
    struct stat status;
    while (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK)
            return errno;
        if (is_unwanted(task))
            return ECANCELED;
        pause_ms(RETRY_MS);
        if (is_set(mark))
            return EALREADY;
    }
    if (fstat(fd, &status) != 0)
        return errno;
    return status.st_size ? EALREADY : 0;
}

/* A service starts even while /data fails, and appends. */
static err_t fail_to_mark(const struct task *task, const char *pattern, int error)
{
    if (error == ECANCELED)
        return E_IO;
    output_note(task, "cannot record in " STORE_MOUNT " that %s is emptied: %s", pattern, strerror(error));
    return task->job->spec.restart == JOB_RESTART_ALWAYS ? E_OK : E_IO;
}

static err_t empty_once(struct task *task, const char *item, struct emptying emptying, uint32_t node)
{
    char mark[STORE_PATH_MAX];
    store_marks_path(task->job->id, task->job->spec.token, mark);
    const size_t length = strlen(mark);
    snprintf(mark + length, sizeof mark - length, "/%08x.%u", crc32c(0, emptying.pattern, strlen(emptying.pattern)),
             node);
    if (task->lacks_output || is_set(mark))
        return E_OK;
    const int fd = store_create(mark, 0, OWNER_ADMIN);
    if (fd < 0)
        return fail_to_mark(task, emptying.pattern, errno);
    int error = lock_unset(task, mark, fd);
    err_t err = E_OK;
    if (!error)
        err = empty_file(task, item, emptying);
    if (!error && !err && !task->lacks_output && (ftruncate(fd, 1) != 0 || fsync(fd) != 0))
        error = errno;
    close(fd);
    if (error && error != EALREADY)
        return fail_to_mark(task, emptying.pattern, error);
    return err;
}

/* A job that has grown from one task only appends, since that task may have begun the file. */
static const char *pattern_to_empty(const struct sched_spec *spec, char tag)
{
    const char *pattern = sched_item_next(spec, tag, NULL);
    if (spec->append || !output_file_is_shared(spec, spec->count, pattern) || strcmp(pattern, "/dev/null") == 0)
        return NULL;
    return pattern;
}

/* Through a link or a volume, any other path can lead to a file of all nodes too. Only task-start sees that. */
static err_t empty_stream(struct task *task, const char *item, const char *pattern)
{
    if (!pattern)
        return E_OK;
    if (pattern_uses(pattern, "N"))
        return empty_once(task, item, (struct emptying){.pattern = pattern}, job_server.node);
    TRY(empty_once(task, item, (struct emptying){.pattern = pattern}, ALL_NODES));
    if (sched_path_is_under(pattern, STORE_MOUNT) || sched_path_is_in_mount(pattern))
        return E_OK;
    return empty_once(task, item, (struct emptying){.pattern = pattern, .is_only_local = true}, job_server.node);
}

err_t shared_output_empty(struct task *task, const char *item)
{
    struct local_job *job = task->job;
    const char *output = pattern_to_empty(&job->spec, SCHED_STDOUT),
               *errors = pattern_to_empty(&job->spec, SCHED_STDERR);
    task->lacks_output = false;
    if ((!output && !errors) || task->keeping.is_restored || task->arrival) /* those have their files open */
        return E_OK;
    err_t err = E_OK;
    os_mutex_lock(&job->emptying);
    if (!job->has_emptied) {
        err = empty_stream(task, item, output);
        if (!err)
            err = empty_stream(task, item, errors);
        job->has_emptied = !err && !task->lacks_output;
    }
    os_mutex_unlock(&job->emptying);
    return err;
}
