/* The list of --each. It is read as people save such files, and travels with the job as plain lines. */
#include "../private.h"

#include <base/saved_text.h>
#include <errno.h>
#include <jobs/store.h>
#include <unistd.h>

#define LIST_MAX (16u << 20) /* each node holds it in memory */

/* NULL after an error. */
static char *read_all(struct sched_draft *d, FILE *file, const char *name, size_t *bytes_out)
{
    char *text = NULL;
    *bytes_out = 0;
    for (size_t capacity = 0; !d->error[0] && !feof(file);) {
        char *larger = realloc(text, capacity += capacity / 2 + 65536);
        if (larger)
            text = larger;
        if (larger)
            *bytes_out += fread(text + *bytes_out, 1, capacity - *bytes_out, file);
        if (!larger || ferror(file))
            sched_draft_fail(d, "%s: %s", name, strerror(errno));
        else if (*bytes_out > LIST_MAX)
            sched_draft_fail(d, "%s: a list has at most %u MiB", name, LIST_MAX >> 20);
    }
    if (!d->error[0] && saved_is_utf16(text, *bytes_out)) {
        char *utf8 = malloc(2 * *bytes_out);
        if (utf8)
            *bytes_out = saved_to_utf8(text, *bytes_out, utf8);
        else
            sched_draft_fail(d, "out of memory");
        free(text);
        text = utf8;
    }
    if (!d->error[0])
        return text;
    free(text);
    return NULL;
}

/* Lines end with LF, CRLF or CR. Blank ones are skipped. */
static void write_lines(struct sched_draft *d, const char *name, const char *at, const char *end, FILE *out)
{
    d->spec.count = 0;
    for (uint32_t line = 1; at < end && !d->error[0]; line++) {
        size_t bytes = 0;
        bool is_blank = true;
        for (; at + bytes < end && at[bytes] != '\n' && at[bytes] != '\r'; bytes++)
            is_blank &= at[bytes] == ' ' || at[bytes] == '\t';
        if (memchr(at, 0, bytes))
            sched_draft_fail(d, "%s: line %u has a zero byte; a list is a text file", name, line);
        else if (bytes > SCHED_LINE_MAX)
            sched_draft_fail(d, "%s: line %u is longer than %u bytes", name, line, SCHED_LINE_MAX);
        else if (!is_blank && ++d->spec.count > JOB_TASKS_MAX)
            sched_draft_fail(d, "%s: a job has at most %u tasks", name, JOB_TASKS_MAX);
        else if (!is_blank && (fwrite(at, bytes, 1, out) != 1 || putc('\n', out) == EOF))
            sched_draft_fail(d, "cannot copy %s to /tmp: %s", name, strerror(errno));
        at += bytes;
        at += end - at >= 2 && at[0] == '\r' && at[1] == '\n' ? 2 : at < end;
    }
    if (!d->error[0] && !d->spec.count)
        sched_draft_fail(d, "%s: the list is empty", name);
}

bool each_prepare(struct control_submission *s, const char *path)
{
    struct sched_draft *d = &s->draft;
    char full[STORE_PATH_MAX];
    size_t bytes;
    snprintf(full, sizeof full, "%s/%s", path[0] == '/' ? "" : s->base, path + (path[0] == '/'));
    FILE *file = fopen(strcmp(path, "-") == 0 ? "/dev/stdin" : full, "r");
    if (!file)
        return sched_draft_fail(d, "%s: %s", path, strerror(errno));
    char *text = read_all(d, file, path, &bytes);
    fclose(file);
    if (!text)
        return false;
    strcpy(s->list_path, "/tmp/each-XXXXXX");
    int fd = mkstemp(s->list_path);
    FILE *out = fd < 0 ? NULL : fdopen(fd, "w");
    if (out)
        write_lines(d, path, text + saved_utf8_mark(text, bytes), text + bytes, out);
    if ((!out || fclose(out) != 0) && !d->error[0])
        sched_draft_fail(d, "cannot copy %s to /tmp: %s", path, strerror(errno));
    if (fd < 0)
        s->list_path[0] = 0;
    else if (!out)
        close(fd);
    if (!d->error[0])
        warn_unless_utf8(s->control, path, text, bytes, false);
    free(text);
    return !d->error[0];
}
