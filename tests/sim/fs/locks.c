/* The simulated lock service. Waiters are not ordered. */
#include "sim.h"

#define LEASE_LENGTH (4 * NS_PER_S)
#define POLL         (20 * NS_PER_MS)

struct holder {
    struct lock_name name;
    const struct fs *fs;
    uint64_t fence; /* 0: it has ended */
    bool shared;
};

static struct array holders;
static struct array machines_by_fence; /* a uint32_t for each fence; 0 once its grant has ended */
static uint64_t last_fence;
static struct event ended;

static uint32_t *machine_with(uint64_t fence)
{
    if (machines_by_fence.bytes <= fence * sizeof(uint32_t))
        array_grow(&machines_by_fence, (fence + 1) * sizeof(uint32_t));
    return (uint32_t *)machines_by_fence.at + fence;
}

static void end_grant(struct holder *holder)
{
    *machine_with(holder->fence) = 0;
    holder->fence = 0;
    host_wake(&ended);
}

void expire_grants(void)
{
    size_t count = 0;
    EACH (struct holder, holder, holders) {
        const struct node *n = &world.nodes[machine_of(holder->fs->node)];
        if (n->fs != holder->fs || (n->isolated && true_now() - n->isolated_at > LEASE_LENGTH))
            end_grant(holder);
        if (holder->fence)
            ((struct holder *)holders.at)[count++] = *holder;
    }
    holders.bytes = count * sizeof(struct holder);
}

void revoke_grants(const char *name_part)
{
    EACH (struct holder, holder, holders) {
        if (strstr(holder->name.text, name_part))
            end_grant(holder);
    }
}

void revoke_lease(uint32_t node)
{
    const struct lock_name name = fs_lock_name("node", 0, number_of(node));
    EACH (struct holder, holder, holders) {
        if (!strcmp(holder->name.text, name.text))
            end_grant(holder);
    }
}

void revoke_grants_of(uint32_t node)
{
    EACH (struct holder, holder, holders) {
        if (holder->fs == on(node))
            end_grant(holder);
    }
}

bool is_granted(uint64_t fence)
{
    if (!fence || !*machine_with(fence))
        return false;
    const struct node *n = &world.nodes[*machine_with(fence)];
    return !n->isolated || true_now() - n->isolated_at <= LEASE_LENGTH;
}

uint32_t count_grants(const char *name_part)
{
    uint32_t count = 0;
    expire_grants();
    EACH (const struct holder, holder, holders) {
        if (strstr(holder->name.text, name_part) != NULL)
            count++;
    }
    return count;
}

static const struct holder *newest_holder(struct lock_name name)
{
    const struct holder *newest = NULL;
    expire_grants();
    EACH (const struct holder, holder, holders) {
        if (!strcmp(holder->name.text, name.text))
            newest = holder;
    }
    return newest;
}

static struct holder *holder_of(struct grant grant)
{
    EACH (struct holder, holder, holders) {
        if (holder->fence == grant.fence)
            return holder;
    }
    return NULL;
}

static uint64_t count_held_by(const struct fs *fs)
{
    uint64_t count = 0;
    EACH (const struct holder, holder, holders) {
        if (holder->fs == fs && holder->fence)
            count++;
    }
    return count;
}

uint64_t host_locks_max(struct fs *fs)
{
    return world.locks_max;
}

err_t host_lock(struct fs *fs, struct lock_name name, bool shared, uint64_t deadline, struct grant *grant)
{
    for (;; pause_for(POLL)) {
        TRY(reach_raft(fs));
        if (world.has_full_lock_table)
            return E_FULL;
        const struct holder *other = newest_holder(name);
        if (!other || (shared && other->shared))
            break;
        if (host_now() >= deadline)
            return deadline ? E_UNKNOWN : E_BUSY;
    }
    if (count_held_by(fs) >= world.locks_max)
        return E_FULL;
    struct holder holder = {name, fs, ++last_fence, shared};
    array_add(&holders, SLICE_OF(holder));
    *machine_with(holder.fence) = machine_of(fs->node);
    *grant = (struct grant){.fence = holder.fence};
    pause_for(below(5 * NS_PER_MS));
    return E_OK;
}

void host_unlock(struct fs *fs, struct lock_name name, struct grant grant)
{
    reach_raft(fs);
    struct holder *holder = holder_of(grant);
    if (!holder)
        return;
    *machine_with(holder->fence) = 0;
    holder->fence = 0;
}

err_t host_lock_newest(struct fs *fs, struct lock_name name, uint64_t *fence)
{
    TRY(reach_raft(fs));
    const struct holder *holder = newest_holder(name);
    *fence = holder ? holder->fence : 0;
    pause_for(below(5 * NS_PER_MS));
    return E_OK;
}

err_t host_locks_keep_held(struct fs *fs, const char *kind, struct node_set *nodes)
{
    const struct node_set asked = *nodes;
    TRY(reach_raft(fs));
    EACH_NODE_OF (node, &asked) {
        if (!newest_holder(fs_lock_name(kind, 0, node)))
            node_set_remove(nodes, node);
    }
    return E_OK;
}

/* The simulated programs all notice a lost lock themselves. */
bool host_stop_flock_holders(struct fs *fs)
{
    return false;
}

void host_lock_await_loss(struct fs *fs, struct grant grant)
{
    const struct node *n = &world.nodes[machine_of(fs->node)];
    while (holder_of(grant) || n->isolated || n->unaware || n->lacks_raft)
        host_wait(&ended, holder_of(grant) ? DEADLINE_NEVER : host_now() + 5 * POLL);
}
