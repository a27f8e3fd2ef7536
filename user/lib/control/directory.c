/* Chooses the directory in which a job's tasks start. Without one, the runner decides. */
#include "private.h"

#include <sys/stat.h>

static bool is_appended(const char *line, const struct shell_word *word)
{
    const char *at = word->at;
    while (at > line && (at[-1] == ' ' || at[-1] == '\t'))
        at--;
    return at - line >= 2 && at[-1] == '>' && at[-2] == '>';
}

static bool is_created(const char *line, const struct shell_word *file)
{
    for (struct shell_word word = {0}; shell_word_next(line, &word);)
        if (word.role == WORD_OUTPUT && !is_appended(line, &word) && word.bytes == file->bytes &&
            memcmp(word.at, file->at, word.bytes) == 0)
            return true;
    return false;
}

static bool names_file_in_tmp(const struct control_submission *s, const char *word, size_t bytes)
{
    char path[STORE_PATH_MAX];
    struct stat status;
    snprintf(path, sizeof path, "/tmp/%.*s", (int)bytes, word);
    return strcmp(s->base, "/tmp") == 0 && word[0] != '/' && stat(path, &status) == 0 && S_ISREG(status.st_mode);
}

static bool line_shares_a_file(const struct control_submission *s, const char *line)
{
    for (struct shell_word word = {0}; shell_word_next(line, &word);) {
        bool shares = word.role == WORD_OUTPUT
                          ? word.at[0] != '/'
                          : word.role == WORD_ARGUMENT && names_file_in_tmp(s, word.at, word.bytes);
        if (shares && !is_created(line, &word))
            return true;
    }
    return false;
}

/* Whether the command reads or appends to a file by a relative path, and does not create it. */
static bool shares_a_file(const struct control_submission *s, const struct sched_spec *source)
{
    const char *word = sched_item_next(source, SCHED_ARG, NULL);
    for (bool is_line = false; word && (word = sched_item_next(source, SCHED_ARG, word));
         is_line = strcmp(word, "-c") == 0)
        if (is_line ? line_shares_a_file(s, word) : names_file_in_tmp(s, word, strlen(word)))
            return true;
    return false;
}

const char *directory_choose(const struct control_submission *s, const struct sched_spec *source)
{
    if (path_is_shared(s->base))
        return s->base;
    bool has_files =
        sched_item_next(&s->draft.spec, SCHED_FILE, NULL) || sched_item_next(&s->draft.spec, SCHED_IMAGE, NULL);
    return !has_files && shares_a_file(s, source) ? "/tmp" : NULL;
}
