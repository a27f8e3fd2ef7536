/* Are the tables of all nodes the same, after every entry? Between two entries that renew leases each node runs the
 * hashes of its tables together into one. The leader tells its newest ones beside each renewal, so that one that is
 * lost, or comes before its entries were applied, comes again. Who has another hash for the same entries has gone
 * wrong, or the leader has: nobody can tell which, and so it takes no part any more and says so. */
#include "../node_state.h"

/* Rows that are looked at again with each renewal, whether memory kept them: the fullest tables within four minutes. */
#define HASHED_AGAIN 256u

void node_compare_applied(struct node *n)
{
    struct compared *c = &n->compared;
    c->hash = (c->hash ^ tables_hash(n->tables)) * 0x9e3779b97f4a7c15ull; /* one to one: no difference is lost */
}

void node_compare_renewed(struct node *n, uint64_t index)
{
    struct compared *c = &n->compared;
    if (c->since_renewal)
        c->states[c->noted++ % NODE_STATES] = (struct state_hash){index, c->hash};
    c->since_renewal = true;
    c->hash = 0;
    tables_hash_again(n->tables, HASHED_AGAIN);
}

void node_compare_forget(struct node *n)
{
    memset(&n->compared, 0, sizeof(n->compared));
}

void node_compare_put(const struct node *n, struct wire_writer *w)
{
    for (uint32_t i = 0; i < NODE_STATES; i++) {
        wire_put_u64(w, n->compared.states[i].index);
        wire_put_u64(w, n->compared.states[i].hash);
    }
}

static bool differs(const struct node *n, struct state_hash theirs)
{
    for (uint32_t i = 0; theirs.index && i < NODE_STATES; i++) {
        const struct state_hash *own = &n->compared.states[i];
        if (own->index == theirs.index)
            return own->hash != theirs.hash;
    }
    return false;
}

bool node_compare_take(struct node *n, struct wire_reader *r)
{
    bool one_differs = false;
    for (uint32_t i = 0; i < NODE_STATES; i++) {
        struct state_hash theirs = {.index = wire_get_u64(r)};
        theirs.hash = wire_get_u64(r);
        one_differs |= differs(n, theirs);
    }
    if (wire_done(r) && one_differs)
        node_fail_as(n, TROUBLE_DIFFERS, "its tables differ from the leader's");
    return wire_done(r);
}
