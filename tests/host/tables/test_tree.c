/* A tree stays ordered, balanced and correctly marked through insertions and removals. */
#include <tables/tree.h>

#include "fixture.h"

#define ITEMS 500u

static struct {
    struct tree_node node;
    struct tree_number number;
    bool is_in;
} items[ITEMS];

static unsigned level_of(const struct tree_node *node)
{
    return node ? node->level : 0;
}

static void check_node(const struct tree_node *n)
{
    CHECK_EQUAL(level_of(n->left) + 1, n->level);
    CHECK(level_of(n->right) == n->level || level_of(n->right) + 1 == n->level);
    CHECK(!n->right || level_of(n->right->right) < n->level);
    CHECK_EQUAL(n->any_marked, n->marked || (n->left && n->left->any_marked) || (n->right && n->right->any_marked));
}

static void check_tree(const struct tree *tree)
{
    const struct tree_node *at = NULL;
    for (unsigned i = 0; i < ITEMS; i++) {
        if (!items[i].is_in)
            continue;
        at = tree_next(tree, at);
        CHECK(at == &items[i].node);
        check_node(at);
    }
    CHECK(!tree_next(tree, at));
}

static void toggle(struct tree *tree, unsigned i)
{
    items[i].is_in = !items[i].is_in;
    if (items[i].is_in) {
        items[i].number = tree_number(i);
        items[i].node = (struct tree_node){.name = items[i].number.bytes, .name_bytes = sizeof items[i].number};
        tree_insert(tree, &items[i].node);
        tree_mark(tree, &items[i].node, i % 17 == 0);
    } else {
        tree_remove(tree, &items[i].node);
    }
    check_tree(tree);
}

static void test_changes_in_order_and_at_random(void)
{
    struct tree tree = {0};
    struct random random = {1};
    for (unsigned i = 0; i < 2 * ITEMS; i++)
        toggle(&tree, i % ITEMS);
    for (unsigned i = 0; i < 10 * ITEMS; i++)
        toggle(&tree, random_below(&random, ITEMS));
}

int main(void)
{
    RUN(test_changes_in_order_and_at_random);
    return 0;
}
