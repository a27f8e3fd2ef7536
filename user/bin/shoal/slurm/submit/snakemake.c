/* A second attempt of one of Snakemake's jobs would take the first one's partial output as its result. So the job must
 * fail, in a way that the submitting Snakemake notices; that then removes the output.
 *
 *   - If Snakemake asks for the job's state, the job is not requeued.
 *   - Otherwise it waits for a marker file. The job is requeued, and then only creates the marker of a failure. */
#include "submit.h"

/* Finds "(touch PATH.jobfailed; exit 1)". Returns a copy, or NULL. */
static char *failure_command(const char *text)
{
    static const char tail[] = "; exit 1)";
    const char *start = strstr(text, "(touch ");
    const char *marker = start ? strstr(start, ".jobfailed") : NULL;
    const char *end = marker ? strstr(marker, tail) : NULL;
    if (!end || memchr(start, '\n', (size_t)(end - start)))
        return NULL;
    return text_of("%.*s%s", (int)(end - start), start, tail);
}

/* The offset of the first line after the directives. */
static size_t first_command(const char *text)
{
    const char *line = text;
    while (strchr(line, '\n') && strchr("#\n", line[strspn(line, " \t")]))
        line = strchr(line, '\n') + 1;
    return (size_t)(line - text);
}

void snakemake_guard(struct sched_draft *draft, const struct script *script)
{
    const char *command = strstr(script->text, "snakemake");
    const char *option = command ? strstr(command, " --ignore-incomplete") : NULL;
    if (!option)
        return;
    char *failure = strlen(script->text) == script->bytes ? failure_command(option) : NULL;
    if (!failure) {
        draft_set(draft, "rerun-lost", "no");
        return;
    }
    const size_t at = first_command(script->text);
    draft->script =
        text_of("%.*s[ -z \"${SLURM_RESTART_COUNT-}\" ] || "
                "{ echo 'sbatch: the job was interrupted, so its output is incomplete' >&2; %s; exit; }\n%s",
                (int)at, script->text, failure, script->text + at);
    draft->script_bytes = strlen(draft->script);
    free(failure);
}
