/* What a task's first process is. `task-start` goes in front of a command that has stored variables, named streams, a
 * umask, an allocation or a directory on NFS: it has the task's role, so it opens only what the task may, and an undo
 * covers what it empties for that task alone.
 *
 * It runs where the submitter ran. In the submitter's own image it comes after `image run`, so paths mean the same and
 * the stored variables override the image's. Otherwise it comes first. */
#include <abi/mounts.h>
#include <images/start.h>
#include <jobs/output_files.h>
#include <jobs/umask.h>

#include "runner/runner.h"

#define OWN_WORDS_MAX 28u /* with the final NULL */

static const char **add_item(const char **at, const char *option, const struct sched_spec *spec, char tag)
{
    SCHED_EACH_ITEM(item, spec, tag)
    {
        *at++ = option;
        *at++ = item;
    }
    return at;
}

static const char **add_flag(const char **at, const char *option, bool is_set)
{
    if (is_set)
        *at++ = option;
    return at;
}

static bool shares(const struct task *task, char tag)
{
    return output_file_is_shared(&task->job->spec, task->row.count, sched_item_next(&task->job->spec, tag, NULL));
}

static bool goes_back(const struct task *task, char tag)
{
    const struct sched_spec *spec = &task->job->spec;
    return output_file_goes_back(spec, sched_item_next(spec, tag, NULL)) && !shares(task, tag);
}

/* A health check gets only the variables. */
static const char **add_options(const char **at, const struct task *task, bool is_check)
{
    const struct sched_spec *spec = &task->job->spec;
    if (sched_item_next(spec, SCHED_ENV_FILE, NULL))
        at = add_item(add_item(at, "--env-file", spec, SCHED_ENV_FILE), "--env", spec, SCHED_ENV);
    if (is_check)
        return at;
    at = add_item(at, "--input", spec, SCHED_STDIN);
    at = add_item(at, "--output", spec, SCHED_STDOUT);
    at = add_item(at, "--error", spec, SCHED_STDERR);
    at = add_item(at, "--title", spec, SCHED_TITLE);
    at = add_item(at, "--partition", spec, SCHED_PARTITION);
    at = add_flag(at, "--append", spec->append);
    at = add_flag(at, "--shared-output", shares(task, SCHED_STDOUT));
    at = add_flag(at, "--shared-error", shares(task, SCHED_STDERR));
    at = add_flag(at, "--not-emptied", task->lacks_output);
    at = add_flag(at, "--own-output", goes_back(task, SCHED_STDOUT));
    at = add_flag(at, "--own-error", goes_back(task, SCHED_STDERR));
    at = add_flag(at, "--watched", task_is_watched(task));
    at = add_flag(at, "--undone", task_owes_undo(task));
    at = add_flag(at, "--await-nodes", spec->allocation);
    return add_flag(at, "--slurm", sched_spec_note(spec, SCHED_NOTE_SLURM));
}

static bool needs_start(const struct sched_spec *spec, bool is_check)
{
    const bool has_streams = sched_item_next(spec, SCHED_STDIN, NULL) || sched_item_next(spec, SCHED_STDOUT, NULL) ||
                             sched_item_next(spec, SCHED_STDERR, NULL);
    return sched_item_next(spec, SCHED_ENV_FILE, NULL) ||
           (!is_check && (has_streams || spec->allocation || spec_has_umask(spec)));
}

/* NULL: out of memory, or `words` is NULL. */
static char **behind_start(const char *program, const struct task *task, bool is_check, struct emptying emptying,
                           char *const *words)
{
    const struct sched_spec *spec = &task->job->spec;
    size_t count = 0, items = 0;
    while (words && words[count])
        count++;
    SCHED_EACH_ITEM(item, spec, 0)
    {
        items += sched_item_reaches_process(item);
    }
    const char **command = words ? calloc(count + 2 * items + OWN_WORDS_MAX, sizeof *command) : NULL;
    if (!command)
        return NULL;
    command[0] = program;
    const char **at = add_flag(command + 1, "--check-directory", task->works_on_nfs);
    if (emptying.pattern) {
        *at++ = emptying.is_only_local ? "--empty-local" : "--empty";
        *at++ = emptying.pattern;
    }
    at = add_flag(add_options(at, task, is_check), "--", true);
    memcpy(at, words, count * sizeof *at);
    return (char **)command;
}

static char **holder_command(const char *caller)
{
    const char *words[] = {TASK_START_PROGRAM, "--hold", caller ? "--caller" : NULL, caller, NULL};
    char **command = malloc(sizeof words);
    return command ? memcpy(command, words, sizeof words) : NULL;
}

/* It stays in the job's image, so that the member's steps have one writable layer. */
static char **member_holder_command(const struct task *task, const char *image, const char *directory)
{
    char *const words[] = {image ? MOUNT_OUTSIDE TASK_START_PROGRAM : TASK_START_PROGRAM, "--hold", "--member", NULL};
    return image_holder_command(&task->job->spec, task->scratch, directory, words);
}

char **task_command(const struct task *task, bool is_check, struct emptying emptying, const char *directory,
                    char *const *words)
{
    const struct sched_spec *spec = &task->job->spec;
    const char *image = sched_item_next(spec, SCHED_IMAGE, NULL), *caller = sched_item_next(spec, SCHED_CALLER, NULL);
    char **inner, **command;
    if (task_only_holds(task) && !is_check && sched_has_members(spec))
        return member_holder_command(task, image, directory);
    if (task_only_holds(task) && !is_check)
        return holder_command(task->row.rank ? NULL : caller);
    if (!needs_start(spec, is_check) && !task->works_on_nfs)
        return image_task_command(spec, task->scratch, is_check, directory, words);
    if (image && !image[IMAGE_HASH_CHARS]) {
        inner = behind_start(MOUNT_OUTSIDE TASK_START_PROGRAM, task, is_check, emptying, words);
        command = inner ? image_task_command(spec, task->scratch, is_check, directory, inner) : NULL;
    } else {
        inner = image_task_command(spec, task->scratch, is_check, directory, words);
        command = behind_start(TASK_START_PROGRAM, task, is_check, emptying, inner);
    }
    free(inner);
    return command;
}

char **exec_command_of(const struct task *task, const char *directory, char *const *words)
{
    static const char *const head[] = {TASK_START_PROGRAM, "--session", "--"};
    char **inner = task_command(task, true, (struct emptying){0}, directory, words);
    size_t count = 1;
    while (inner && inner[count - 1])
        count++;
    char **command = inner ? malloc(sizeof head + count * sizeof *inner) : NULL;
    if (command) {
        memcpy(command, head, sizeof head);
        memcpy(command + sizeof head / sizeof *head, inner, count * sizeof *inner);
    }
    free(inner);
    return command;
}
