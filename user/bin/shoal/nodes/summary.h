/* Listings in which the nodes that are alike share a row. */
#pragma once

#include <abi/node_set.h>
#include <stdbool.h>

struct listing_format {
    bool as_json, all, as_summary;
};

/* Reads at most one of --json, --all and --summary. */
bool listing_format_parse(char **words, struct listing_format *out);
/* Unless an option decides, a large cluster is summarized on a terminal. A script gets a row for each node. */
bool summary_is_wanted(const struct listing_format *format, uint32_t nodes);

#define SUMMARY_COLUMNS_BYTES 64u

/* Zeroed, it is empty. */
struct summary {
    struct summary_row *rows;
    uint32_t count;
};

/* Nodes share a row if their columns and notes are equal. Exits if memory runs out. */
void summary_add(struct summary *s, uint32_t node, const char *note, const char *columns, ...)
    __attribute__((format(printf, 4, 5)));
/* Prints the rows in the order of their first nodes, and frees them. */
void summary_print(struct summary *s, const char *heading);
