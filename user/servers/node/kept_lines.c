/* The ends of other nodes' logs. When such a node is lost or has rebooted, its lines go into the tables. */
#include "server.h"

struct kept {
    uint64_t id, boot; /* the id tells a removed node from the next one with its number */
    bool stored;
    struct control_lines lines;
};

static struct os_mutex lock;
static struct kept *current[NODES_MAX];
static struct kept *ended[NODES_MAX]; /* of the boot before, until they are stored */

err_t kept_handle_keep(struct request *r, const struct node_keep_lines_in *in, struct node_keep_lines_out *out)
{
    if (r->badge != BADGE_SERVER || !r->remote || r->sender_node < 1 || r->sender_node > NODES_MAX)
        return E_NO_RIGHT;
    struct kept *next = malloc(sizeof *next), **slot = &current[r->sender_node - 1];
    if (!next)
        return E_NO_MEMORY;
    *next = (struct kept){in->id, in->boot, false, {os_clock(CLOCK_ID_REALTIME_NS) / 1000000, in->text_length, ""}};
    memcpy(next->lines.text, in->text, in->text_length);
    os_mutex_lock(&lock);
    if (*slot && (*slot)->boot != in->boot && !(*slot)->stored) {
        free(ended[r->sender_node - 1]);
        ended[r->sender_node - 1] = *slot;
    } else {
        free(*slot);
    }
    *slot = next;
    os_mutex_unlock(&lock);
    return E_OK;
}

err_t kept_handle_read(struct request *r, const struct node_last_lines_in *in, struct node_last_lines_out *out)
{
    static struct control_lines copy;
    os_mutex_lock(&lock);
    const struct kept *kept = in->node >= 1 && in->node <= NODES_MAX ? current[in->node - 1] : NULL;
    const bool found = kept && kept->id == in->id;
    if (found)
        copy = kept->lines;
    os_mutex_unlock(&lock);
    *out = (struct node_last_lines_out){.time_ms = copy.time_ms, .text = copy.text, .text_length = copy.bytes};
    return found ? E_OK : E_NOT_FOUND;
}

/* A boot that the tables do not know yet is no ended one, so only a node that is away, or a later boot's lines, count.
 */
static void store(const struct cluster_node *node, struct kept **slot, bool is_over)
{
    struct kept copy;
    os_mutex_lock(&lock);
    const bool due = *slot && (*slot)->id == node->node_id[0] && !(*slot)->stored && is_over;
    if (due)
        copy = **slot;
    os_mutex_unlock(&lock);
    if (!due || control_lines_store(shoal_cluster(), node, &copy.lines))
        return;
    os_mutex_lock(&lock);
    if (*slot && (*slot)->lines.time_ms == copy.lines.time_ms)
        (*slot)->stored = true;
    os_mutex_unlock(&lock);
}

void kept_lines_review(const struct view *view)
{
    for (const struct cluster_node *n = view->nodes; can_commit(&view->status) && n < view->nodes + view->count; n++) {
        store(n, &ended[n->node - 1], true);
        store(n, &current[n->node - 1], n->state != MEMBER_UP);
    }
}
