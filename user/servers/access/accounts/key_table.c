/* A listing brings this node's copy of the keys up to date, so the values come from there. */
#include "key_table.h"
#include "credentials/enrolment.h"

#include <base/vector.h>
#include <idl/cluster.h>
#include <stdlib.h>

static err_t append(struct key_table *table, const char *name, const char *value, uint64_t revision)
{
    if (!GROW_ARRAY(&table->rows, table->count, 1, realloc))
        return E_NO_MEMORY;
    struct key_row *row = &table->rows[table->count++];
    *row = (struct key_row){strdup(name), strdup(value), revision};
    return row->name && row->value ? E_OK : E_NO_MEMORY;
}

err_t key_table_read(struct control *c, const char *prefix, struct key_table *table_out)
{
    char value[SECRET_BYTES];
    struct shoal_keys keys;
    struct shoal_key key;
    *table_out = (struct key_table){0};
    err_t err = shoal_keys_begin(&keys, c->cluster, prefix);
    while (!err) {
        err = shoal_keys_next(&keys, shoal_in_ms(CLUSTER_LIMIT_MS), &key);
        if (err)
            break;
        uint32_t bytes = 0;
        uint64_t revision;
        err = cluster_get_local(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), key.name, &revision, value, SHOAL_VALUE_MAX,
                                &bytes);
        value[err ? 0 : bytes] = 0;
        if (!err)
            err = append(table_out, key.name + strlen(prefix), value, revision);
        else if (err == E_NOT_FOUND) /* it was deleted meanwhile */
            err = E_OK;
    }
    if (err == E_NOT_FOUND)
        return E_OK;
    key_table_free(table_out);
    return enrolment_result(c, err);
}

void key_table_free(struct key_table *table)
{
    for (size_t i = 0; i < table->count; i++) {
        free(table->rows[i].name);
        free(table->rows[i].value);
    }
    free(table->rows);
    *table = (struct key_table){0};
}

static int compare_name(const void *name, const void *row)
{
    return strcmp(name, ((const struct key_row *)row)->name);
}

const char *key_table_text(const struct key_table *table, const char *name)
{
    const struct key_row *row =
        table->count ? bsearch(name, table->rows, table->count, sizeof *row, compare_name) : NULL;
    return row ? row->value : NULL;
}

const char *key_table_text_at(const struct key_table *table, uint32_t id)
{
    char name[sizeof "4294967295"];
    snprintf(name, sizeof name, "%u", id);
    return key_table_text(table, name);
}

static uint32_t number_of(const char *text)
{
    return text ? (uint32_t)strtoul(text, NULL, 10) : KEY_TABLE_NONE;
}

uint32_t key_table_number(const struct key_table *table, const char *name)
{
    return number_of(key_table_text(table, name));
}

uint32_t key_table_number_at(const struct key_table *table, uint32_t id)
{
    return number_of(key_table_text_at(table, id));
}
