/* The ends of other nodes' logs. When such a node is lost or has rebooted, its lines go into the tables. */
#include "server.h"

/* A node holds the lines of two others, but which two changes whenever a node comes or goes. */
#define KEPT_MAX (2 * NODES_MAX)

struct kept {
    struct kept *older;
    uint32_t node;
    uint64_t id, boot; /* the id tells a removed node from the next one with its number */
    uint64_t arrival;  /* tells entries apart while the lock is not held */
    bool has_ended;    /* the node has sent lines of a later boot */
    bool stored;
    struct control_lines lines;
};

static struct os_mutex lock;
static struct kept *newest; /* of each node its present boot, and the one before until that is stored */
static uint64_t arrivals;

/* The caller holds the lock. Drops what `newest` replaces, and the oldest beyond KEPT_MAX. */
static void drop_replaced(void)
{
    bool has_earlier_boot = false;
    uint32_t count = 1;
    for (struct kept **link = &newest->older, *k;;) {
        k = *link;
        if (!k)
            break;
        bool stays = count < KEPT_MAX;
        if (k->node == newest->node) {
            stays &= k->boot != newest->boot && !k->stored && !has_earlier_boot;
            has_earlier_boot |= stays;
            k->has_ended = true;
        }
        if (stays) {
            count++;
            link = &k->older;
        } else {
            *link = k->older;
            free(k);
        }
    }
}

err_t kept_handle_keep(struct request *r, const struct node_keep_lines_in *in, struct node_keep_lines_out *out)
{
    if (r->badge != BADGE_SERVER || !r->remote || !node_number_is_valid(r->sender_node))
        return E_NO_RIGHT;
    struct kept *next = malloc(sizeof *next);
    if (!next)
        return E_NO_MEMORY;
    *next = (struct kept){.node = (uint32_t)r->sender_node,
                          .id = in->id,
                          .boot = in->boot,
                          .lines = {os_clock(CLOCK_ID_REALTIME_NS) / 1000000, in->text_length, ""}};
    memcpy(next->lines.text, in->text, in->text_length);
    os_mutex_lock(&lock);
    next->arrival = ++arrivals;
    next->older = newest;
    newest = next;
    drop_replaced();
    os_mutex_unlock(&lock);
    return E_OK;
}

err_t kept_handle_read(struct request *r, const struct node_last_lines_in *in, struct node_last_lines_out *out)
{
    static struct control_lines copy;
    os_mutex_lock(&lock);
    const struct kept *kept = newest;
    while (kept && kept->node != in->node)
        kept = kept->older;
    const bool found = kept && kept->id == in->id;
    if (found)
        copy = kept->lines;
    os_mutex_unlock(&lock);
    *out = (struct node_last_lines_out){.time_ms = copy.time_ms, .text = copy.text, .text_length = copy.bytes};
    return found ? E_OK : E_NOT_FOUND;
}

/* The oldest entry after that arrival that is not stored. */
static bool copy_next(uint64_t after, struct kept *out)
{
    const struct kept *found = NULL;
    os_mutex_lock(&lock);
    for (const struct kept *k = newest; k && k->arrival > after; k = k->older)
        if (!k->stored)
            found = k;
    if (found)
        *out = *found;
    os_mutex_unlock(&lock);
    return found;
}

static void mark_stored(uint64_t arrival)
{
    os_mutex_lock(&lock);
    for (struct kept *k = newest; k; k = k->older)
        k->stored |= k->arrival == arrival;
    os_mutex_unlock(&lock);
}

/* A boot that the tables do not know yet is no ended one, so only a node that is away, or a later boot's lines, count.
 */
void kept_lines_review(void)
{
    struct cluster_node node;
    struct kept copy;
    os_mutex_lock(&lock);
    const uint64_t last = arrivals;
    os_mutex_unlock(&lock);
    for (uint64_t after = 0; after < last && copy_next(after, &copy); after = copy.arrival)
        if (member_read(copy.node, &node) && copy.id == node.node_id[0] &&
            (copy.has_ended || node.state != CLUSTER_NODE_UP) &&
            !control_lines_store(shoal_cluster(), &node, &copy.lines))
            mark_stored(copy.arrival);
}
