/* get, del and keys: one key, or all keys with a prefix. A prefix covers system keys only if it names them. */
#include "../shoal.h"

#include <abi/system_keys.h>
#include <cli/json.h>
#include <shoal/keys.h>
#include <shoal/txn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CALL_MS      30000
#define DELETE_BATCH (TXN_BYTES_MAX / (sizeof(struct txn_step) + SHOAL_KEY_MAX + 1))

static struct shoal_keys listing;

static int report(const char *key, err_t err)
{
    if (!err)
        return 0;
    return fail("%s: %s", key, err == E_NOT_FOUND ? "there is no such key" : words_for(err));
}

/* False: there are no more, or *err says why not. */
static bool next_key(struct shoal_key *key, err_t *err)
{
    bool with_system = is_system_key(listing.prefix, strlen(listing.prefix));
    while (!*err) {
        err_t found = shoal_keys_next(&listing, shoal_in_ms(CALL_MS), key);
        if (found == E_NOT_FOUND)
            return false;
        if (!found && (with_system || !is_system_key(key->name, strlen(key->name))))
            return true;
        *err = found;
    }
    return false;
}

/* ---- get ---- */

struct get {
    bool prefix, raw, as_json;
    struct json json;
    char value[SHOAL_LARGE_VALUE_MAX];
};

static err_t print_value(struct get *g, const char *key)
{
    size_t bytes;
    uint64_t revision;
    err_t err = shoal_get(shoal_cluster(), shoal_in_ms(CALL_MS), key, g->value, sizeof g->value, &bytes, &revision);
    if (err)
        return err;
    if (g->as_json) {
        json_object(&g->json, NULL);
        json_string(&g->json, "key", key);
        json_uint(&g->json, "revision", revision);
        json_text(&g->json, "value", g->value, bytes);
        json_end(&g->json);
        return E_OK;
    }
    if (g->prefix)
        printf("%s\t", key);
    fwrite(g->value, 1, bytes, stdout);
    if (!g->raw)
        putchar('\n');
    return E_OK;
}

static err_t print_values(struct get *g, const char *prefix)
{
    struct shoal_key key;
    err_t err = shoal_keys_begin(&listing, shoal_cluster(), prefix);
    if (g->as_json)
        json_array(&g->json, NULL);
    while (!ferror(stdout) && next_key(&key, &err)) {
        err = print_value(g, key.name);
        if (err == E_NOT_FOUND) /* deleted since it was listed */
            err = E_OK;
    }
    if (g->as_json && !err)
        json_end(&g->json);
    return err;
}

int get_run(int argc, char **argv)
{
    bool as_json = false, prefix = false, raw = false;
    const struct cli_option get_options[] = {
        CLI_FLAG("json", 0, &as_json),
        CLI_FLAG("prefix", 0, &prefix),
        CLI_FLAG("raw", 0, &raw),
        CLI_END,
    };
    char **words = argv + 1, *json_first[] = {"--json", argv[1], NULL};
    if (argc == 3 && strcmp(argv[2], "--json") == 0 && strcmp(argv[1], "--") != 0)
        words = json_first; /* the key of `get KEY --json` may look like an option too */
    if (!parse_words(words, get_options, CLI_DASH_OPERANDS, 1, 1) || (raw && (prefix || as_json)))
        return usage();
    const char *key = parsed.operands[0];
    if (!cluster_handle())
        return 1;
    struct get *g = malloc(sizeof *g);
    if (!g)
        return fail("out of memory");
    g->prefix = prefix;
    g->raw = raw;
    g->as_json = as_json;
    g->json = (struct json){.out = stdout};
    err_t err;
    if (prefix)
        err = print_values(g, key);
    else
        err = print_value(g, key);
    free(g);
    return report(key, err);
}

/* ---- del ---- */

static int delete_prefix(const char *prefix)
{
    struct shoal_txn txn;
    struct shoal_key key;
    unsigned long deleted = 0, batch;
    bool held;
    if (!prefix[0])
        return fail("the prefix is empty; refusing to delete every key");
    err_t err = shoal_keys_begin(&listing, shoal_cluster(), prefix);
    do {
        shoal_txn_begin(&txn);
        for (batch = 0; batch < DELETE_BATCH && next_key(&key, &err); batch++)
            shoal_txn_delete(&txn, SHOAL_THEN, key.name);
        if (batch && !err)
            err = shoal_txn_commit(&txn, shoal_cluster(), shoal_in_ms(CALL_MS), &held, NULL);
        if (err)
            return fail("%s: stopped after %lu keys: %s", prefix, deleted, words_for(err));
        deleted += batch;
    } while (batch);
    printf("%lu\n", deleted);
    return 0;
}

int del_run(int argc, char **argv)
{
    bool prefix = false;
    const struct cli_option del_options[] = {CLI_FLAG("prefix", 0, &prefix), CLI_END};
    if (!parse_words(argv + 1, del_options, CLI_DASH_OPERANDS, 1, 1))
        return usage();
    const char *key = parsed.operands[0];
    if (!cluster_handle())
        return 1;
    if (prefix)
        return delete_prefix(key);
    return report(key, shoal_delete(shoal_cluster(), shoal_in_ms(CALL_MS), key, SHOAL_ANY_REVISION));
}

/* ---- keys ---- */

static err_t list_as_json(void)
{
    struct json j = {.out = stdout};
    struct shoal_key key;
    err_t err = E_OK;
    json_array(&j, NULL);
    while (!ferror(stdout) && next_key(&key, &err)) {
        json_object(&j, NULL);
        json_string(&j, "key", key.name);
        json_uint(&j, "revision", key.revision);
        json_uint(&j, "bytes", key.value_bytes);
        json_end(&j);
    }
    if (!err)
        json_end(&j);
    return err;
}

static err_t list_as_table(void)
{
    struct shoal_key key;
    err_t err = E_OK;
    printf("  REVISION  BYTES  KEY\n");
    while (!ferror(stdout) && next_key(&key, &err))
        printf("%10llu %6u  %s\n", (unsigned long long)key.revision, (unsigned)key.value_bytes, key.name);
    return err;
}

int keys_run(int argc, char **argv)
{
    bool as_json = false;
    const struct cli_option keys_options[] = {CLI_FLAG("json", 0, &as_json), CLI_END};
    if (!parse_words(argv + 1, keys_options, CLI_DASH_OPERANDS, 0, 1))
        return usage();
    if (!cluster_handle())
        return 1;
    err_t err = shoal_keys_begin(&listing, shoal_cluster(), parsed.count ? parsed.operands[0] : "");
    if (!err) {
        if (as_json)
            err = list_as_json();
        else
            err = list_as_table();
    }
    return err ? fail("%s", words_for(err)) : 0;
}
