/* A log disk that was put into another machine.
 *
 * What a node is, its log says: id, number, vote. The superblock also names the machine that the log runs on, by UUID
 * or MAC, since a copy would look the same, and two machines with one vote could decide two things. So nothing is taken
 * from a log that comes to another machine, but the cluster's keys, until somebody says that it was moved, not copied.
 *
 * A node's id is made of the UUID or MAC of its first machine. The log takes it along, and hellos say so. Of two with
 * one id, of which one has it by its machine and the other by its log, the machines surely differ: so who has a blank
 * log leaves that id to the other, and takes the next of its own. These follow from each other, so two with one UUID
 * still meet under one id. The new id is kept with the log: a machine without a disk would begin with the old one at
 * each start, and take the other's place whenever it is the first to be there. */
#include "../node_state.h"

#include <seal/primitives.h>

static void next_id(uint64_t id[2])
{
    uint8_t hash[32];
    seal_sha256("shoal node after one that moved", 31, id, 16, hash);
    memcpy(id, hash, 16);
    id[0] |= 1; /* 0 is nobody */
}

/* No machine has had more of them than a cluster has nodes. */
bool node_id_is_own(const struct node *n)
{
    uint64_t id[2] = {n->machine_id[0], n->machine_id[1]};
    for (uint32_t i = 0; i < CLUSTER_NODES_MAX && !same_id(id, n->config.node_id); i++)
        next_id(id);
    return same_id(id, n->config.node_id);
}

void node_id_leave(struct node *n)
{
    if (node_id_is_own(n))
        next_id(n->config.node_id);
    else
        memcpy(n->config.node_id, n->machine_id, sizeof(n->machine_id));
    n->config.voter = 0; /* that place is the other's */
    n->links.twin = n->links.namesake = (struct twin){0};
    node_identity_changed(n);
    node_say_warning(n, "cluster: this machine's identity moved with its disk: ", "it joins as a new node");
}

void node_moved_found(struct node *n)
{
    node_fail_as(n, TROUBLE_MOVED, "the log disk is another machine's; if it was moved here, not copied: `raft moved`");
}

/* Why it is not known whether the machine that the log belongs to is there; NULL: it would have been heard, or cannot
 * be: a card without a carrier reaches nobody, and of a log that was always alone there is nobody else to ask, or to be
 * misled by two. Where only an address is missing it may be there, and lead: no consent stands in for listening. */
static const char *not_listened_for(const struct node *n)
{
    if (n->links.peer_state == 2 && !n->links.unplugged)
        return n->moved.alone ? "this machine has no network address yet: set `address`, or pull the network cable"
                              : "this machine has no network address yet: start DHCP, or set `address`";
    bool deaf = n->links.unplugged && n->moved.alone;
    uint64_t since_ns = deaf ? n->links.unplugged_ns : node_listens(n) ? n->links.network_ns : n->now_ns;
    return n->now_ns - since_ns >= RECOVER_QUIET_NS
               ? NULL
               : "still looking for other nodes: retry in ten seconds, when the network is up";
}

/* Why the log stays where it is; NULL: it may come here. Where several were moved at once, others wait likewise. */
static const char *not_to_be_moved(struct node *n)
{
    if (n->trouble != TROUBLE_MOVED || n->log.phase != LOG_PHASE_READY)
        return "this node has no other machine's log disk, or is still reading it";
    char missing[160];
    struct text key = text_begin(missing, sizeof(missing));
    if (node_put_key_missing(n, &key))
        return "the others have another cluster key, so they cannot be identified: run `key enter` first";
    const char *deaf = not_listened_for(n);
    if (deaf)
        return deaf;
    const struct other *o = node_other_by_raft(n, n->moved.node_id[0]);
    return o && o->hello.trouble != TROUBLE_MOVED
               ? "the log's previous machine is running: this is a copy, or that machine must be powered off"
               : NULL;
}

err_t node_moved(struct node *n, bool acts, struct text *t)
{
    const char *why = not_to_be_moved(n);
    if (why) {
        text_format(t, "Refused: %s\n", why);
        return E_CONFLICT;
    }
    text_format(t, "This disk has the log of node %u, which ran on another machine.\n", n->moved.number);
    if (!acts)
        return E_OK;
    n->moved.taken = true;
    n->problem = NULL;
    n->trouble = TROUBLE_NONE;
    node_say(n, "cluster: this machine takes over the log that was moved here", "");
    node_log_read_again(n);
    return E_OK;
}
