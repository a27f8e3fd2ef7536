/* run --job, job submit and job plan. */
#include <errno.h>
#include <jobs/store.h>
#include <libgen.h>

#include "inherited.h"

static int commit(const struct run_flags *flags, struct control_submission *s)
{
    uint64_t id = 0;
    int status = report(control_submit(control(), s, &id));
    if (status)
        return status;
    if (!flags->json) {
        printf("job %llu; `job show %llu` shows its progress\n", (unsigned long long)id, (unsigned long long)id);
    } else if (!flags->wait) {
        struct json j = {.out = stdout};
        json_object(&j, NULL);
        control_submitted_json(&j, s, id);
        json_end(&j);
    }
    fflush(stdout);
    return flags->wait ? await_success(&(struct job_row){.id = id}, flags->json) : 0;
}

static int submit(struct run_flags *flags, const char *file, const char *directory, bool dry_run)
{
    struct control_submission *s;
    if (flags->label || flags->caller_net)
        return fail("--label and --net are for foreground programs; see `job logs --label`"), STATUS_USAGE;
    if (!inherited_add_umask(&flags->draft, inherited_own_umask()))
        return fail("%s", flags->draft.error), STATUS_USAGE;
    err_t err = control_submission_make(control(), &flags->draft, directory, &s);
    if (err)
        return report(file[0] ? control_fail(control(), err, "%s: %s", file, control()->error) : err);
    int status = dry_run ? explain_spec(control_submission_spec(s), flags->json) : commit(flags, s);
    control_submission_free(s);
    return status;
}

int submit_words(struct run_flags *flags, char **words, bool dry_run)
{
    int status = report(control_draft_command(control(), &flags->draft, words));
    return status ? status : submit(flags, "", ".", dry_run);
}

static const char *file_name(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

int read_job_file(struct sched_draft *draft, const char *path)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "r");
    if (!file)
        return fail("%s: %s", path, strerror(errno)), STATUS_USAGE;
    int status = report(control_draft_file(control(), draft, file, file_name(path)));
    fclose(file);
    return status;
}

int submit_file(struct run_flags *flags, const char *path, bool dry_run)
{
    char directory[STORE_PATH_MAX];
    int status = read_job_file(&flags->draft, path);
    snprintf(directory, sizeof directory, "%s", path);
    return status ? status : submit(flags, file_name(path), dirname(directory), dry_run);
}
