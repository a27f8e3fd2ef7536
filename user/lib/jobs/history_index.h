/* The index of the history: a tree that tells a search which groups it can skip.
 *
 * An entry has a digest of all jobs below it. A leaf has an entry for each of INDEX_FANOUT groups that has jobs, a
 * branch has one for each of as many leaves, and the root has one for each branch. Each node is a file with one
 * checksum, and is overwritten by a single write.
 *
 *   - A digest may promise too much, and never too little. It is widened before a summary is appended, and narrowed
 *     after one was removed. So the writer can be lost at any moment.
 *   - A change writes a leaf, its branch, the root and the stamp, in that order, and gives them a new generation. The
 *     stamp is an empty node among the groups' files. A node that is older than its entry says is stale, and so is a
 *     root that is older than the stamp.
 *   - Where a node is missing, damaged or stale, a search reads every group that the directory lists. A writer that
 *     meets such a node begins a new index.
 *   - A new index is built from the newest group down. The root says how far that has come.
 *   - A history that was written below LEVEL_HISTORY_INDEX has no root. */
#pragma once

#include "history_format.h"

#define INDEX_DIRECTORY HISTORY_ROOT "/index"
#define INDEX_VERSION   1u
#define INDEX_FANOUT    64u
#define NAME_WORDS      32u

enum index_level { INDEX_LEAF, INDEX_BRANCH, INDEX_ROOT, INDEX_STAMP };

/* All fields are combined by `|` or by their maximum, so a minimum is stored inverted. With all bits set, a digest
 * promises any job. */
struct digest {
    uint64_t last_finished_s, not_first_finished_s, not_first_submitted_s;
    uint64_t last_element; /* the highest id that a job or one of its tasks can have */
    uint64_t states;       /* a bit for each enum job_state */
    struct history_owners owners;
    uint64_t names[NAME_WORDS]; /* a Bloom filter */
};

struct index_entry {
    uint64_t number; /* of a group, or of a node: the numbers of its entries divided by INDEX_FANOUT */
    uint64_t generation;
    struct digest digest;
};

/* Little-endian. Bytes after the last entry mean nothing. */
struct index_node {
    uint32_t crc; /* CRC-32C of the rest, with the entries */
    uint16_t version, level;
    uint64_t number, count;
    uint64_t build; /* the same in all nodes of an index, and different in the next index */
    uint64_t generation;
    uint64_t first_group;         /* in the root: lower groups are not indexed yet */
    struct index_entry entries[]; /* by number */
};

static_assert(sizeof(struct index_node) == 48 && sizeof(struct index_entry) == 344, "these are stored");

static inline size_t index_node_size(const struct index_node *node)
{
    return sizeof *node + node->count * sizeof node->entries[0];
}

/* The groups that have files, in ascending order. The caller frees `numbers`. */
struct groups {
    uint64_t *numbers;
    size_t count;
};

int groups_list(struct groups *groups_out);
/* Visits all jobs of a group in the query's order, until the query is done. */
int group_read(uint64_t group, const struct history_query *query, history_job_visit *visit, void *context);

/* ---- history_search.c ---- */

void digest_add_name(struct digest *digest, const char *name);
uint32_t index_node_crc(const struct index_node *node);
void index_path(enum index_level level, uint64_t number, char path_out[STORE_PATH_MAX]);
/* These two return EBADMSG for a node that is missing, damaged or stale. The caller frees the node, which has space for
 * INDEX_FANOUT more entries. */
int index_read_root(struct index_node **root_out, uint64_t *stamp_out);
int index_read_child(const struct index_node *parent, const struct index_entry *entry, struct index_node **child_out);

/* ---- history_index.c: for the writer ---- */

void digest_add_job(struct digest *digest, const struct job_summary *job);
/* Before jobs with this digest are appended to the group. */
int index_widen(uint64_t group, const struct digest *digest);
/* After jobs were removed from the group. A failure only costs searches some time. */
void index_narrow(uint64_t group);
