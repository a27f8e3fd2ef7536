/* The hash of all that is replicated. It is always known, for it is a sum: who changes a row has that row hashed again,
 * and no other. */
#include "snapshot.h"
#include "state.h"

/* One to one, so that two records of which one word differs never have the same hash. */
static uint64_t mix(uint64_t x)
{
    x *= 0x9e3779b97f4a7c15ull;
    return x ^ x >> 32;
}

uint64_t record_hash(uint64_t before, const uint8_t *record, size_t bytes)
{
    uint64_t hash = before, word;
#pragma GCC unroll 4
    for (; bytes >= sizeof(word); record += sizeof(word), bytes -= sizeof(word)) {
        __builtin_memcpy(&word, record, sizeof(word));
        hash = mix(hash ^ word);
    }
    word = 0; /* how long the record is stands at its beginning */
    memcpy(&word, record, bytes);
    return mix(mix(hash ^ word) + 1);
}

static uint64_t hash_of(struct tables *t, enum snapshot_part part, const void *row, uint64_t before)
{
    return record_hash(before, t->record, record_write(part, row, t->record));
}

static uint64_t hash_of_job(struct tables *t, const struct job *job)
{
    uint64_t hash = hash_of(t, PART_JOB, job, 0);
    for (uint32_t i = 0; i < job->row.count; i++)
        hash = hash_of(t, PART_INSTANCE, &job->row.instances[i], hash);
    return hash;
}

enum snapshot_part snapshot_part_of(const struct tables *t, const struct tree *tree)
{
    return tree == &t->sessions   ? PART_SESSION
           : tree == &t->keys     ? PART_KEY
           : tree == &t->names    ? PART_NAME
           : tree == &t->segments ? PART_SEGMENT
           : tree == &t->locks    ? PART_LOCK
                                  : PART_REQUEST;
}

void tables_changed(struct tables *t, struct tree *tree, void *row)
{
    tree_hashed(tree, row, tree == &t->jobs ? hash_of_job(t, row) : hash_of(t, snapshot_part_of(t, tree), row, 0));
}

void nodes_hash_again(struct tables *t, const struct tables_node *node)
{
    uint64_t *hash = &t->nodes.rows[node->number - 1]->hash;
    t->nodes.hash -= *hash;
    *hash = hash_of(t, PART_NODE, node, 0);
    t->nodes.hash += *hash;
}

uint64_t tables_hash(struct tables *t)
{
    uint64_t settings = settings_present(t) ? hash_of(t, PART_SETTINGS, &t->settings, 0) : 0;
    return hash_of(t, PART_HEAD, t, 0) + t->nodes.hash + t->sessions.hash + t->keys.hash + t->names.hash +
           t->locks.hash + t->requests.hash + t->jobs.hash + t->segments.hash + settings;
}

void tables_hash_again(struct tables *t, uint32_t rows)
{
    struct tree *const trees[] = {&t->sessions, &t->keys, &t->names, &t->locks, &t->requests, &t->jobs, &t->segments};
    struct hashed_again *at = &t->hashed_again;
    while (rows--) {
        struct tree *tree = trees[at->tree];
        struct tree_node *row =
            tree_above(tree, at->name_bytes ? &(struct tables_text){at->name, at->name_bytes} : NULL);
        at->name_bytes = row ? row->name_bytes : 0;
        if (row) {
            memcpy(at->name, row->name, row->name_bytes);
            tables_changed(t, tree, row);
        } else {
            at->tree = (at->tree + 1) % (sizeof(trees) / sizeof(trees[0]));
        }
    }
}
