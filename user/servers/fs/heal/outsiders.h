/* Chooses the nodes outside the roster that a review asks in a large cluster. The roster may need their disks.
 *
 * 1. A node is asked once after each change of its row in the node table, and after it has left the roster or has sent
 *    news. A new manager asks each node once. Such *fresh* nodes are asked a batch at a time.
 * 2. A node is asked at each review for as long as its answer may change without any of those events.
 * 3. Of the nodes with a spare store, a few are always asked, so that one can replace a member at once.
 * 4. A plan rests only on answers to its own review. Nothing here blocks. */
#pragma once

#include "heal/heal.h"

struct outsiders {
    struct array digests; /* by node: a uint64_t for its row in the node table */
    struct node_set fresh, watched, spares;
    struct node_set hosts; /* of the roster, when the nodes were last noted */
    bool in_memory;        /* the same */
};

uint64_t node_digest(const struct node_state *node, uint64_t seed);
void outsiders_note_nodes(struct outsiders *o, struct fs *fs, const struct array *node_states);
bool outsiders_are_awaited(const struct outsiders *o, const struct roster *roster); /* a fresh one might join at once */
struct node_set outsiders_choose(const struct outsiders *o);
void outsiders_note_survey(struct outsiders *o, const struct roster *roster, const struct array *survey);
