/* --format='%.18i %j' and --Format=JobID:.18,Name. A width cuts and pads a value; a dot aligns it to the right. */
#include "columns.h"

#define NAMED_WIDTH 20
#define WIDTH_MAX   4096

struct reading {
    const char *fields;
    size_t stride, count;
    struct slurm_column *columns;
};

/* By letter, or with letter 0 by name. -1: there is none. */
static int find_field(const struct reading *r, char letter, const char *name)
{
    for (int i = 0;; i++) {
        const struct slurm_field *field = (const void *)(r->fields + (size_t)i * r->stride);
        if (!field->heading)
            return -1;
        if (letter ? field->letter == letter : field->name && strcasecmp(field->name, name) == 0)
            return i;
    }
}

/* Reads [.][#][WIDTH]. */
static const char *read_width(const char *at, struct slurm_column *column)
{
    column->is_right = *at == '.';
    if (*at == '.' || *at == '-')
        at++;
    column->is_fitted = *at == '#';
    if (column->is_fitted)
        at++;
    for (column->width = 0; *at >= '0' && *at <= '9'; at++)
        column->width = column->width < WIDTH_MAX ? column->width * 10 + *at - '0' : WIDTH_MAX;
    return at;
}

static void read_letters(struct reading *r, const char *at)
{
    for (struct slurm_column column = {.field = -1};; column = (struct slurm_column){.field = -1}) {
        const size_t length = strcspn(at, "%");
        r->columns[r->count - 1].suffix = text_of("%s%.*s", r->columns[r->count - 1].suffix, (int)length, at);
        at += length;
        if (!*at)
            return;
        at = read_width(at + 1, &column);
        if (*at != '%') {
            if (*at)
                column.field = find_field(r, *at, NULL);
            if (!*at || column.field < 0)
                slurm_die("Invalid format specification: %%%.1s", at);
        }
        column.suffix = *at++ == '%' ? "%" : "";
        r->columns[r->count++] = column;
    }
}

static void read_names(struct reading *r, const char *format)
{
    for (char **item = split_list(format, ","); *item; item++) {
        char *rest = *item;
        const char *name = strsep(&rest, ":");
        struct slurm_column column = {.field = find_field(r, 0, name), .width = NAMED_WIDTH, .suffix = ""};
        if (column.field < 0)
            slurm_die("Invalid format specification: %s", name);
        if (rest)
            column.suffix = read_width(rest, &column);
        r->columns[r->count++] = column;
    }
}

static const char *all_letters(const struct reading *r)
{
    FILE *out = collect_begin();
    for (const char *letter = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"; *letter; letter++)
        if (find_field(r, *letter, NULL) >= 0)
            fprintf(out, "|%%%c", *letter);
    return collect_end(out) + 1;
}

struct slurm_column *columns_read(const char *format, bool has_names, const void *fields, size_t stride)
{
    struct reading r = {fields, stride, 1, NULL};
    if (strcasecmp(format, has_names ? "all" : "%all") == 0) {
        format = all_letters(&r);
        has_names = false;
    }
    r.columns = resize(NULL, (strlen(format) + 2) * sizeof *r.columns);
    r.columns[0] = (struct slurm_column){.field = -1, .suffix = ""};
    (has_names ? read_names : read_letters)(&r, format);
    r.columns[r.count].suffix = NULL;
    return r.columns;
}

void column_write(FILE *out, const struct slurm_column *column, const char *value)
{
    const size_t width = column->field < 0 ? 0 : (size_t)column->width;
    const size_t length = width ? strnlen(value, width) : strlen(value);
    for (size_t i = length; column->is_right && i < width; i++)
        putc_unlocked(' ', out);
    fwrite(value, 1, length, out);
    for (size_t i = length; !column->is_right && i < width; i++)
        putc_unlocked(' ', out);
    fputs(column->suffix, out);
}
