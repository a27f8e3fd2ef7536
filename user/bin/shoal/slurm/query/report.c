/* The tables of sacct and sacctmgr: --format=NAME[%WIDTH],... A negative width aligns a column to the left. */
#include "report.h"

#define WIDTH_MAX 65536

static const struct report_field *find_field(const char *name, const void *fields, size_t stride)
{
    const struct report_field *found = NULL;
    for (const char *at = fields;; at += stride) {
        const struct report_field *field = (const void *)at;
        if (!field->name)
            break;
        if (strcasecmp(field->name, name) == 0)
            return field;
        if (strncasecmp(field->name, name, strlen(name)) == 0 && (!found || (found->is_empty && !field->is_empty)))
            found = field;
    }
    return found;
}

void report_read_columns(struct slurm_report *report, const char *format, const void *fields, size_t stride)
{
    for (char **item = split_list(format, ", "); *item; item++) {
        char *width = *item, *end;
        const char *name = strsep(&width, "%");
        const bool is_all = strcasecmp(name, "all") == 0;
        const struct report_field *field = is_all ? fields : find_field(name, fields, stride);
        const long given = width ? strtol(width, &end, 10) : 0;
        if (!field || !name[0] || (width && *end) || labs(given) > WIDTH_MAX)
            slurm_die("Invalid field requested: \"%s\"", name);
        do {
            report->columns = resize(report->columns, (report->count + 1) * sizeof *report->columns);
            report->columns[report->count++] = (struct report_column){field, width ? (int)given : field->width};
            field = (const void *)((const char *)field + stride);
        } while (is_all && field->name);
    }
}

void report_cell(const struct slurm_report *report, size_t position, const char *value)
{
    const int width = report->columns[position].width, most = abs(width);
    const bool is_last = position + 1 == report->count;
    if (report->is_parsable || report->is_parsable2)
        printf("%s%s", value, is_last && report->is_parsable2 ? "" : report->delimiter);
    else if (most && strlen(value) > (size_t)most)
        printf("%.*s+ ", most - 1, value);
    else
        printf("%*s ", width, value);
    if (is_last)
        putchar('\n');
}

void report_heading(const struct slurm_report *report)
{
    if (report->has_no_heading)
        return;
    for (size_t i = 0; i < report->count; i++) {
        const struct report_column *column = &report->columns[i];
        const bool is_cut = column->width && !report->is_parsable && !report->is_parsable2;
        report_cell(report, i, brief_text("%.*s", is_cut ? abs(column->width) : WIDTH_MAX, column->field->name));
    }
    for (size_t i = 0; i < report->count && !report->is_parsable && !report->is_parsable2; i++) {
        for (int left = abs(report->columns[i].width); left; left--)
            putchar('-');
        fputs(i + 1 == report->count ? " \n" : " ", stdout);
    }
}

bool report_help(struct cli_parser *p, const struct cli_option *option, const char *value)
{
    return slurm_parse((char *[]){"--help", NULL}, slurm_common, 0, 1);
}
