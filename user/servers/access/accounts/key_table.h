/* A copy of the cluster's keys under one prefix, for commands that look at thousands of accounts. */
#pragma once

#include <control/control.h>

#define KEY_TABLE_NONE UINT32_MAX

struct key_row {
    char *name, *value; /* the name is without the prefix */
    uint64_t revision;
};

struct key_table {
    struct key_row *rows; /* in the order of their names */
    size_t count;
};

/* Blocks, and needs a quorum. After an error the table is empty. */
err_t key_table_read(struct control *c, const char *prefix, struct key_table *table_out);
void key_table_free(struct key_table *table);

/* These give NULL, or KEY_TABLE_NONE, if there is no such key. */
const char *key_table_text(const struct key_table *table, const char *name);
const char *key_table_text_at(const struct key_table *table, uint32_t id);
uint32_t key_table_number(const struct key_table *table, const char *name);
uint32_t key_table_number_at(const struct key_table *table, uint32_t id);
