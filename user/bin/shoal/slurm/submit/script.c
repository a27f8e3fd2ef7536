/* A batch script: its text, directives and arguments. */
#include "submit.h"

#include <base/saved_text.h>
#include <control/queue.h>
#include <shoal/mounts.h>

#include "jobs/inherited.h"

#define SCRIPT_NAME           "slurm_script"
#define SHORT_ARGUMENTS_BYTES 1024u       /* these stay in the specification, where `job show` finds them */
#define ARGUMENTS_MAX         (90u << 10) /* with a pointer to each */

static void check_text(const struct script *script)
{
    if (!script->bytes)
        slurm_die("Batch script is empty!");
    if (strncmp(script->text + saved_utf8_mark(script->text, script->bytes), "#!", 2) != 0) {
        slurm_error("This does not look like a batch script.  The first");
        slurm_error("line must start with #! followed by the path to an interpreter.");
        slurm_die("For instance: #!/bin/sh");
    }
    if (script->text[0] != '#' || strstr(script->text, "\r\n") == script->text + strcspn(script->text, "\r\n"))
        slurm_die("Batch script contains binary data, so its DOS line breaks or byte-order mark cannot be converted; "
                  "save its text with UNIX line breaks and without the mark");
}

static void convert_text(struct script *script)
{
    char *text = resize(NULL, 2 * script->bytes + 1);
    script->bytes = slurm_script_text(script->text, script->bytes, text);
    free(script->text);
    script->text = resize(text, script->bytes + 1);
}

struct script script_load(char **operands, const char *wrapped_command)
{
    struct script script = {
        .path = operands[0], .arguments = operands + (operands[0] != NULL), .is_wrapped = wrapped_command};
    if (wrapped_command && operands[0])
        slurm_die("Script arguments not permitted with --wrap option");
    if (wrapped_command) {
        script.text = text_of("#!/bin/sh\n# This script was created by sbatch --wrap.\n\n%s\n", wrapped_command);
        script.bytes = strlen(script.text);
        return script;
    }
    if (!script.path || strcmp(script.path, "/dev/stdin") == 0)
        script.text = slurm_read_file(stdin, "the script", &script.bytes);
    else
        script.text = slurm_read_file(fopen(script.path, "r"), script.path, &script.bytes);
    convert_text(&script);
    check_text(&script);
    return script;
}

static void warn_of_directive(uint32_t line, const char *mark, const char *fault)
{
    slurm_warn("warning: line %u: this %s line %s", line, mark, fault);
}

char **script_directives(const struct script *script, const char *mark)
{
    uint32_t line;
    char **words = slurm_directives(script->text, script->is_wrapped ? 0 : script->bytes, mark, &line);
    if (!script->is_wrapped)
        slurm_check_directives(script->text, mark, warn_of_directive);
    if (!words && line)
        slurm_die("line %u: Unmatched quote in a %s line", line, mark);
    if (!words)
        slurm_die("out of memory");
    return words;
}

static void add_arguments(struct sched_draft *draft, char **arguments)
{
    size_t bytes = 0;
    for (char **argument = arguments; *argument; argument++)
        bytes += strlen(*argument) + 1 + sizeof *argument;
    if (bytes > ARGUMENTS_MAX)
        slurm_submission_fails(
            text_of("the script's arguments exceed %u KiB; put them in a file", ARGUMENTS_MAX >> 10));
    if (bytes > SHORT_ARGUMENTS_BYTES) {
        inherited_store_arguments(arguments);
        return;
    }
    for (; *arguments; arguments++)
        if (!sched_draft_add(draft, SCHED_ARG, *arguments))
            slurm_submission_fails(draft->error);
}

void script_add(struct sched_draft *draft, const struct script *script)
{
    char directory[1024];
    draft->script = script->text;
    draft->script_bytes = script->bytes;
    if (!sched_draft_add(draft, SCHED_ARG, SCRIPT_NAME))
        slurm_submission_fails(draft->error);
    add_arguments(draft, script->arguments);
    if (script->path && script->path[0] == '/')
        draft_set(draft, "note", "script=%s", script->path);
    else if (script->path)
        draft_set(draft, "note", "script=%s/%s", shoal_directory_name(directory), script->path);
}
