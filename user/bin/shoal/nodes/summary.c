#include "summary.h"
#include "../shoal.h"

#include <base/compare.h>
#include <base/vector.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define NOTE_BYTES sizeof(((struct cluster_node *)0)->note)

struct summary_row {
    char columns[SUMMARY_COLUMNS_BYTES], note[NOTE_BYTES + 1];
    struct node_set nodes;
};

bool listing_format_parse(char **words, struct listing_format *out)
{
    const struct cli_option nodes_options[] = {
        CLI_FLAG("json", 0, &out->as_json),
        CLI_FLAG("all", 0, &out->all),
        CLI_FLAG("summary", 0, &out->as_summary),
        CLI_END,
    };
    *out = (struct listing_format){0};
    return parse_words(words, nodes_options, 0, 0, 0) && out->as_json + out->all + out->as_summary <= 1;
}

bool summary_is_wanted(const struct listing_format *format, uint32_t nodes)
{
    if (format->as_json || format->all)
        return false;
    return format->as_summary || (control_nodes_are_many(nodes) && isatty(STDOUT_FILENO));
}

void summary_add(struct summary *s, uint32_t node, const char *note, const char *columns, ...)
{
    struct summary_row row = {0};
    va_list arguments;
    va_start(arguments, columns);
    vsnprintf(row.columns, sizeof row.columns, columns, arguments);
    va_end(arguments);
    snprintf(row.note, sizeof row.note, "%.*s", (int)NOTE_BYTES, note);
    uint32_t i = 0;
    while (i < s->count && (strcmp(s->rows[i].columns, row.columns) != 0 || strcmp(s->rows[i].note, row.note) != 0))
        i++;
    if (i == s->count) {
        if (!GROW_ARRAY(&s->rows, s->count, 1, realloc))
            exit(fail("out of memory"));
        s->rows[s->count++] = row;
    }
    node_set_add(&s->rows[i].nodes, node);
}

void summary_print(struct summary *s, const char *heading)
{
    char list[SCHED_NODE_RANGES_BYTES];
    size_t width = strlen(heading);
    for (const struct summary_row *row = s->rows; row < s->rows + s->count; row++)
        width = larger(width, strlen(row->columns));
    printf("COUNT  %-*s  NODES\n", (int)width, heading);
    for (const struct summary_row *row = s->rows; row < s->rows + s->count; row++) {
        sched_node_ranges_write(&row->nodes, list);
        printf("%5u  %-*s  %s%s%s\n", node_set_count(&row->nodes), (int)width, row->columns, list,
               row->note[0] ? ": " : "", row->note);
    }
    free(s->rows);
    *s = (struct summary){0};
}
