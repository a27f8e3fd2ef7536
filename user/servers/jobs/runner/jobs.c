/* The specifications and input files of the jobs that have tasks on this node. */
#include <base/assert.h>
#include <errno.h>
#include <fcntl.h>
#include <idl/file.h>
#include <jobs/transfer.h>
#include <shoal/fd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runner.h"

#define KEEP_INPUTS_MS 2000u /* after the last task, in case another follows */
#define PART_MS        10000u

static struct local_job *jobs;

static void job_free(struct local_job *job)
{
    free(job->list_offsets);
    free(job->large);
    free(job->index);
    free(job);
}

static err_t fetch(handle_t scheduler, uint64_t deadline, const struct task_row *row, struct local_job *job)
{
    const uint32_t version = row->version;
    uint32_t bytes = runner.offered.job == job->id && runner.offered.version == version ? runner.offered.bytes : 0;
    memcpy(job->encoded, runner.offered.encoded, bytes);
    err_t err = E_OK;
    if (!bytes)
        err = scheduler_version(scheduler, deadline, job->id, version, job->encoded, sizeof job->encoded, &bytes);
    if (err == E_TOO_LONG) {
        err = spec_fetch((struct spec_link){scheduler, PART_MS, DEADLINE_NEVER}, job->id, version, &job->large, &bytes);
        deadline = os_deadline_ms(PART_MS);
    }
    if (err)
        return err;
    if (!sched_spec_decode(job->large ? job->large : job->encoded, bytes, &job->spec))
        return E_BAD_MESSAGE;
    if (job->large) {
        job->index = calloc(1, sizeof *job->index);
        if (job->index)
            sched_spec_index(&job->spec, job->index);
    }
    job->spec.version = version;
    if (sched_item_next(&job->spec, SCHED_FILE, NULL))
        snprintf(job->directory, sizeof job->directory, version ? STAGING_ROOT "/%llu-%u" : STAGING_ROOT "/%llu",
                 (unsigned long long)job->id, version);
    job->rank_memory_bytes = sched_rank_value(&job->spec, JOB_RANK_MEMORY, row->rank);
    if (job->rank_memory_bytes)
        job->spec.memory_bytes = job->rank_memory_bytes;
    const size_t used = strlen(job->directory);
    if (used && job->rank_memory_bytes)
        snprintf(job->directory + used, sizeof job->directory - used, "-r%u", row->rank);
    uint32_t classes = job->spec.classes & ~(uint32_t)CLUSTER_MAY_SERVE; /* an admin can write specifications */
    return cluster_narrow(job_server.cluster, deadline, classes, job->spec.prefix, &job->cluster);
}

err_t job_acquire(handle_t scheduler, uint64_t deadline, const struct task_row *row, struct local_job **job_out)
{
    struct local_job *job = jobs;
    while (job && (job->id != row->job || job->spec.version != row->version ||
                   job->rank_memory_bytes != sched_rank_value(&job->spec, JOB_RANK_MEMORY, row->rank)))
        job = job->next;
    if (!job) {
        job = calloc(1, sizeof *job);
        if (!job)
            return E_NO_MEMORY;
        job->id = row->job;
        err_t err = fetch(scheduler, deadline, row, job);
        if (err) {
            job_free(job);
            return err;
        }
        job->next = jobs;
        jobs = job;
    }
    job->users++;
    *job_out = job;
    return E_OK;
}

void job_release(struct local_job *job)
{
    ASSERT(job->users);
    job->users--;
    job->expires = job->directory[0] && job->spec.count > 1 ? os_deadline_ms(KEEP_INPUTS_MS) : 0;
}

/* False: there was no memory to remove them all. */
static bool remove_inputs(struct local_job *job)
{
    if (job->list)
        fclose(job->list);
    job->list = NULL;
    job->staged_in = HANDLE_NONE;
    return !job->directory[0] || store_remove_users_tree(job->directory) != ENOMEM;
}

uint64_t jobs_expire(void)
{
    uint64_t now = now_ns(), next = DEADLINE_NEVER;
    for (struct local_job **link = &jobs, *job;;) {
        job = *link;
        if (!job)
            break;
        if (!job->users && job->expires <= now && !remove_inputs(job))
            job->expires = os_deadline_ms(RETRY_MS);
        if (job->users || job->expires > now) {
            if (!job->users && job->expires < next)
                next = job->expires;
            link = &job->next;
            continue;
        }
        os_handle_close(job->cluster);
        role_close(&job->role);
        *link = job->next;
        job_free(job);
    }
    return next;
}

/* Clones share a file's Memory. A file that got one only when it is full would briefly need twice its size. */
static int fetch_input(const char *input, const char *path, uid_t owner)
{
    handle_t memory;
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL, 0755);
    if (fd < 0)
        return errno;
    if (file_memory(shoal_fd_handle(fd), DEADLINE_NEVER, 0, 0, 0, &memory, NULL, NULL) == E_OK)
        os_handle_close(memory);
    int error;
    if (fchown(fd, owner, 0) != 0)
        error = errno;
    else
        error = store_get_input(input, fd);
    close(fd);
    return error;
}

static int fetch_inputs(struct local_job *job)
{
    char path[STORE_PATH_MAX];
    (void)mkdir(STAGING_ROOT, 0755);
    (void)store_remove_users_tree(job->directory); /* an earlier server may have left it to the user role */
    if (mkdir(job->directory, 0700) != 0)
        return errno;
    SCHED_EACH_ITEM(input, &job->spec, SCHED_FILE)
    {
        snprintf(path, sizeof path, "%s/%s", job->directory, input + SCHED_HASH_CHARS);
        int error = fetch_input(input, path, cluster_user(job->spec.classes));
        if (error)
            return error;
    }
    return list_index(job);
}

int job_stage(struct local_job *job)
{
    if (!job->directory[0])
        return 0;
    os_mutex_lock(&job->staging);
    const handle_t names = node_names();
    int error = 0;
    if (job->staged_in != names)
        error = fetch_inputs(job);
    job->staged_in = error ? HANDLE_NONE : names;
    if (error)
        (void)store_remove_users_tree(job->directory);
    os_mutex_unlock(&job->staging);
    return error;
}
