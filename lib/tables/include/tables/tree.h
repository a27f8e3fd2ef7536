/* Ordered trees of named things. A number is named by its eight bytes, highest first, so all trees are one kind.
 * Balanced (an AA tree), intrusive; the order of walking depends on the names alone. */
#pragma once

#include <tables/op.h>

struct tree_node {
    struct tree_node *left, *right;
    const uint8_t *name; /* owned by whatever embeds the node */
    uint32_t name_bytes;
    uint16_t level;
    bool marked, any_marked; /* this node; any in its subtree */
    uint64_t hash;           /* of what it is part of, as tree_hashed() was told last */
};

struct tree {
    struct tree_node *root;
    uint32_t count;
    uint64_t name_bytes; /* of all */
    uint64_t hash;       /* the sum of all */
};

struct tree_number {
    uint8_t bytes[8];
};

static inline struct tree_number tree_number(uint64_t value)
{
    struct tree_number n;
    const uint64_t big_endian = __builtin_bswap64(value);
    __builtin_memcpy(n.bytes, &big_endian, sizeof(n.bytes));
    return n;
}

struct tree_node *tree_find(const struct tree *tree, struct tables_text name);
struct tree_node *tree_find_number(const struct tree *tree, uint64_t number);
/* The first strictly above `name`; the very first if `name` is NULL. */
struct tree_node *tree_above(const struct tree *tree, const struct tables_text *name);
struct tree_node *tree_above_number(const struct tree *tree, uint64_t number);
struct tree_node *tree_next(const struct tree *tree, const struct tree_node *node); /* NULL: the first */
bool tree_precedes(struct tables_text name, const struct tree_node *node);          /* name < the node's */
/* The name must not be there yet. */
void tree_insert(struct tree *tree, struct tree_node *node);
void tree_remove(struct tree *tree, struct tree_node *node);
void tree_hashed(struct tree *tree, struct tree_node *node, uint64_t hash); /* it is in the tree */
/* Marked nodes can be walked without visiting the others. A node is inserted unmarked. */
void tree_mark(struct tree *tree, struct tree_node *node, bool marked);
struct tree_node *tree_next_marked(const struct tree *tree, const struct tree_node *node); /* NULL: the first */
int tree_compare(struct tables_text a, struct tables_text b);
/* `to` is a copy of `from` and takes its place. */
void tree_moved(struct tree *tree, const struct tree_node *from, struct tree_node *to);
