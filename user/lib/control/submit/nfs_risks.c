/* Tells the submitter of a job with checkpoints where its changes would cost it the attempt after a loss. */
#include "../private.h"

#include <jobs/output_files.h>
#include <sched/container.h>
#include <sys/statvfs.h>

static bool is_on_nfs(const char *path)
{
    return path && path_is_shared(path) && !sched_path_is_under(path, STORE_MOUNT);
}

static bool is_writable_nfs(const char *path)
{
    struct statvfs status;
    return is_on_nfs(path) && (statvfs(path, &status) != 0 || !(status.f_flag & ST_RDONLY));
}

static void warn_of_directory(struct control_submission *s, const char *path)
{
    control_warn(s->control,
                 "warning: no undo covers %s, which is on NFS. A task that has changed files there since its last "
                 "checkpoint does not continue after the loss of its node; write results to " STORE_MOUNT,
                 path);
}

static void warn_of_stream(struct control_submission *s, const char *pattern)
{
    if (is_on_nfs(pattern) && !output_file_goes_back(&s->draft.spec, pattern))
        control_warn(
            s->control,
            "warning: a task that has written to %s since its last checkpoint does not continue after the loss "
            "of its node; on NFS, give each task an output file of its own, and do not append",
            pattern);
}

void warn_of_changes_on_nfs(struct control_submission *s)
{
    const struct sched_spec *spec = &s->draft.spec;
    if (!spec->checkpoint_ms)
        return;
    if (is_writable_nfs(s->directory))
        warn_of_directory(s, s->directory);
    SCHED_EACH_ITEM(text, spec, SCHED_VOLUME)
    {
        struct sched_volume volume;
        if (!sched_volume_read(text, &volume) && !volume.is_read_only && is_writable_nfs(volume.source))
            warn_of_directory(s, volume.source);
    }
    warn_of_stream(s, sched_item_next(spec, SCHED_STDOUT, NULL));
    warn_of_stream(s, sched_item_next(spec, SCHED_STDERR, NULL));
}
