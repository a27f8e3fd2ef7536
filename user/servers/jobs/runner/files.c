/* A task's own files: its scratch directory, and its line of --each. */
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runner.h"

static FILE *open_list(const struct local_job *job)
{
    char path[STORE_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", job->directory, sched_item_next(&job->spec, SCHED_LIST, NULL));
    return fopen(path, "r");
}

int list_index(struct local_job *job)
{
    if (!sched_item_next(&job->spec, SCHED_LIST, NULL))
        return 0;
    free(job->list_offsets);
    job->list_offsets = calloc(job->spec.count / LIST_STEP + 1, sizeof job->list_offsets[0]);
    FILE *list = job->list_offsets ? open_list(job) : NULL;
    if (!list)
        return errno;
    uint32_t lines = 0, offset = 0;
    for (int c; lines < job->spec.count && (c = getc_unlocked(list)) != EOF;) {
        offset++;
        if (c == '\n' && ++lines % LIST_STEP == 0)
            job->list_offsets[lines / LIST_STEP] = offset;
    }
    int error = ferror(list) ? errno : lines < job->spec.count ? EBADMSG : 0;
    fclose(list);
    return error;
}

int list_item(const struct task *task, char **item_out)
{
    const struct local_job *job = task->job;
    *item_out = NULL;
    if (!job->list_offsets)
        return 0;
    if (task->row.rank >= job->spec.count)
        return ERANGE;
    char *line = malloc(SCHED_LINE_MAX + sizeof "\n");
    FILE *list = line ? open_list(job) : NULL;
    int error = !list || fseek(list, job->list_offsets[task->row.rank / LIST_STEP], SEEK_SET) != 0 ? errno : 0;
    for (uint32_t left = task->row.rank % LIST_STEP + 1; left && !error; left--)
        if (!fgets(line, SCHED_LINE_MAX + sizeof "\n", list) || !strchr(line, '\n'))
            error = EBADMSG;
    if (list)
        fclose(list);
    if (error || !line) {
        free(line);
        return error;
    }
    line[strcspn(line, "\n")] = 0;
    *item_out = line;
    return 0;
}

static int link_inputs(const struct task *task)
{
    char copy[STORE_PATH_MAX], own[STORE_PATH_MAX];
    const char *list = sched_item_next(&task->job->spec, SCHED_LIST, NULL);
    SCHED_EACH_ITEM(input, &task->job->spec, SCHED_FILE)
    {
        const char *name = input + SCHED_HASH_CHARS;
        snprintf(copy, sizeof copy, "%s/%s", task->job->directory, name);
        snprintf(own, sizeof own, "%s/%s", task->scratch, name);
        if ((!list || strcmp(list, name) != 0) && link(copy, own) != 0 &&
            errno != ENOENT) /* a task may have removed it */
            return errno;
    }
    return 0;
}

int scratch_make(struct task *task)
{
    uid_t owner = cluster_user(task->job->spec.classes);
    snprintf(task->scratch, sizeof task->scratch, STAGING_ROOT "/%llu.%u", (unsigned long long)task->row.job,
             task->row.allocation);
    if (mkdir(task->scratch, 0750) != 0 &&
        (errno != ENOENT || (mkdir(STAGING_ROOT, 0755) != 0 && errno != EEXIST) || mkdir(task->scratch, 0750) != 0))
        return errno;
    int error = link_inputs(task);
    return error ? error : owner != OWNER_ADMIN && chown(task->scratch, owner, owner) != 0 ? errno : 0;
}
