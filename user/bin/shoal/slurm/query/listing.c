/* The lines of squeue and sinfo, which are sorted before they are printed. */
#define _GNU_SOURCE
#include "columns.h"

#include <cli/exec.h>
#include <errno.h>
#include <sys/wait.h>
#include <unistd.h>

struct listing_line {
    size_t start, keys; /* in the listing's text. A string for each key follows the line. */
};

struct slurm_column *listing_read_keys(const char *list, const void *fields, size_t stride)
{
    struct slurm_column *keys = resize(NULL, (strlen(list) + 1) * sizeof *keys), *key = keys;
    for (char **item = split_list(list, ","); *item; item++) {
        const char *letter = *item + strspn(*item, "+-#");
        *key = columns_read(brief_text("%%%.1s", letter), false, fields, stride)[1];
        key->is_right = **item == '-';
        if (key->field >= 0)
            key++;
    }
    key->suffix = NULL;
    return keys;
}

static void write_line(const struct slurm_listing *listing, FILE *out, const void *item)
{
    for (const struct slurm_column *column = listing->columns; column->suffix; column++)
        column_write(out, column, column->field < 0 ? "" : listing->value(column->field, item));
    putc('\n', out);
}

void listing_add(struct slurm_listing *listing, const void *item)
{
    const size_t step = 256;
    if (!listing->out)
        listing->out = open_memstream(&listing->text, &listing->bytes);
    if (!listing->out)
        slurm_die("out of memory");
    if (listing->count % step == 0)
        listing->lines = resize(listing->lines, (listing->count + step) * sizeof *listing->lines);
    struct listing_line *line = &listing->lines[listing->count++];
    line->start = (size_t)ftell(listing->out);
    write_line(listing, listing->out, item);
    line->keys = (size_t)ftell(listing->out);
    for (const struct slurm_column *key = listing->keys; key->suffix; key++) {
        fputs(listing->key(key->field, item), listing->out);
        putc(0, listing->out);
    }
}

static int compare_lines(const void *a, const void *b, void *context)
{
    const struct slurm_listing *listing = context;
    const struct listing_line *x = a, *y = b;
    const char *p = listing->text + x->keys, *q = listing->text + y->keys;
    for (const struct slurm_column *key = listing->keys; key->suffix; key++, p += strlen(p) + 1, q += strlen(q) + 1) {
        const int order = strverscmp(p, q);
        if (order)
            return key->is_right ? -order : order;
    }
    return (x->start > y->start) - (x->start < y->start);
}

void listing_print(struct slurm_listing *listing, bool has_heading)
{
    if (listing->count) {
        if (ferror(listing->out) || fclose(listing->out) != 0)
            slurm_die("out of memory");
        qsort_r(listing->lines, listing->count, sizeof *listing->lines, compare_lines, listing);
    }
    if (has_heading)
        write_line(listing, stdout, NULL);
    for (size_t i = 0; i < listing->count; i++)
        fwrite(listing->text + listing->lines[i].start, 1, listing->lines[i].keys - listing->lines[i].start, stdout);
}

void listing_iterate(const char *seconds)
{
    const uint32_t interval_s = number_of("--iterate", seconds, 1, INT32_MAX);
    slurm_flush_warnings();
    for (pid_t child = fork(); child; child = fork()) {
        int status;
        if (child < 0 || waitpid(child, &status, 0) < 0)
            slurm_die("cannot iterate: %s", exec_fork_failure(errno));
        if (status || putchar('\n') == EOF || fflush(stdout) != 0)
            exit(1);
        sleep(interval_s);
    }
}
