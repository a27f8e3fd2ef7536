/* Simulated machines, network, node table and keys. */
#include "server/core/core.h"
#include "sim.h"

#include <stdarg.h>

#define ELECTION_TIME NS_PER_S
#define BUSY_MACHINES 10u

struct mark {
    uint64_t store, stamp, revision; /* the last two are 0 if it was deleted */
};

struct tally_key {
    uint32_t user;
    uint64_t revision;
    struct tally tally;
};

struct packet {
    struct packet *next;
    uint64_t arrives_at;
    struct fs *to;
    struct envelope *envelope;
};

static struct node machines[CLUSTER_NODES_MAX + 1];
struct world world = {.nodes = machines, .server_bytes = 256u << 10, .locks_max = UINT32_MAX};
static struct packet *packets; /* ordered by arrival */
static struct event packet_sent;

struct fs *on(uint32_t node)
{
    return world.nodes[node].fs;
}

uint32_t number_of(uint32_t node)
{
    return world.numbers ? world.numbers[node - 1] : node;
}

uint32_t machine_of(uint32_t number)
{
    if (!world.numbers)
        return number;
    for (uint32_t node = 1; node <= FEW_MACHINES; node++)
        if (number_of(node) == number)
            return node;
    fail("no machine has the number %u", number);
}

void host_log_event(struct fs *fs, enum log_event event, enum log_severity severity, const char *format, ...)
{
    va_list arguments;
    if (event == LOG_EVENT_SNAPSHOT || event == LOG_EVENT_DATA_SPACE)
        world.reports++;
    if (!world.trace)
        return;
    va_start(arguments, format);
    printf("%9.3f node %u: ", (double)true_now() / NS_PER_S, fs->node);
    vprintf(format, arguments);
    putchar('\n');
    va_end(arguments);
}

void host_share_refused(struct fs *fs, uint32_t user, const char *resource)
{
    world.refused_user = user;
    world.refused_resource = resource;
}

static bool reaches(uint32_t from, uint32_t to)
{
    return on(to) && world.nodes[from].isolated == world.nodes[to].isolated;
}

static struct sim_link links[MACHINES_MAX + 1][MACHINES_MAX + 1];

struct sim_link link_between(uint32_t from, uint32_t to)
{
    return from <= MACHINES_MAX && to <= MACHINES_MAX ? links[from][to] : (struct sim_link){0};
}

static bool is_spoiled(struct sim_link link)
{
    return link.is_cut || link.loss_percent || link.delay;
}

void set_link(uint32_t from, uint32_t to, struct sim_link link)
{
    EXPECT(from <= MACHINES_MAX && to <= MACHINES_MAX);
    links[from][to] = link;
    node_set_remove(&world.nodes[from].bad_links, to);
    node_set_remove(&world.nodes[to].bad_links, from);
    if (is_spoiled(link) || is_spoiled(links[to][from])) {
        node_set_add(&world.nodes[from].bad_links, to);
        node_set_add(&world.nodes[to].bad_links, from);
    }
}

void repair_links(void)
{
    for (uint32_t from = 1; from <= world.count; from++)
        for (uint32_t to = 1; to <= world.count; to++)
            set_link(from, to, (struct sim_link){0});
}

/* As TCP sends a frame again. */
static uint64_t delay_on(struct sim_link link)
{
    enum { RESENDS_MAX = 7 };
    uint64_t delay = link.delay;
    for (uint32_t resends = 0; link.loss_percent && resends < RESENDS_MAX && below(100) < link.loss_percent; resends++)
        delay += 100 * NS_PER_MS << resends;
    return delay;
}

static void queue_packet(struct packet *packet)
{
    struct packet **link = &packets;
    while (*link && (*link)->arrives_at <= packet->arrives_at)
        link = &(*link)->next;
    packet->next = *link;
    *link = packet;
}

void cut_link(uint32_t node, uint32_t other, bool is_cut)
{
    set_link(node, other, (struct sim_link){.is_cut = is_cut});
    set_link(other, node, (struct sim_link){.is_cut = is_cut});
}

/* Messages can overtake each other, as they can across a reconnection. */
void host_send(struct fs *fs, struct envelope *envelope)
{
    const uint32_t from = machine_of(fs->node), to = envelope->node = machine_of(envelope->node);
    world.messages++;
    EXPECT(buffer_slice(envelope->body).bytes <= BODY_BYTES_MAX);
    const uint64_t delay = world.delay_of ? world.delay_of(from, envelope) : 0;
    bool is_lost = delay == DEADLINE_NEVER || (world.lost_object && envelope->header.object == world.lost_object);
    const struct sim_link link = link_between(from, to);
    is_lost |= link.is_cut && link.is_quiet;
    if (is_lost || link.is_cut || !reaches(from, to) || below(100) < world.loss_percent) {
        trace_message(from, to, &envelope->header, DEADLINE_NEVER);
        envelope_free(envelope);
        if (!is_lost && (link.is_cut || below(20)))
            rpc_peer_failed(fs, number_of(to));
        return;
    }
    uint64_t arrives_at = true_now() + below(below(100) < world.delay_percent ? 400 * NS_PER_MS : NS_PER_MS);
    if (world.keeps_order)
        arrives_at = true_now() + NS_PER_MS / 2;
    arrives_at += delay + delay_on(link) + larger(world.nodes[to].resumes_at, true_now()) - true_now();
    trace_message(from, to, &envelope->header, arrives_at);
    struct packet *packet = allocate(sizeof *packet);
    envelope->node = fs->node;
    *packet = (struct packet){NULL, arrives_at, on(to), envelope};
    queue_packet(packet);
    host_wake(&packet_sent);
}

static void network_task(struct fs *unused)
{
    for (;;) {
        while (!packets || packets->arrives_at > host_now())
            host_wait(&packet_sent, packets ? packets->arrives_at : DEADLINE_NEVER);
        struct packet *packet = packets;
        packets = packet->next;
        const struct node *to = &world.nodes[machine_of(packet->to->node)];
        if (world.stops_clocks && to->resumes_at > true_now()) {
            packet->arrives_at = to->resumes_at;
            queue_packet(packet);
            continue;
        }
        if (to->fs == packet->to)
            deliver(packet->to, packet->envelope);
        release(packet);
    }
}

static void join_task(struct fs *fs)
{
    while (!fs->roster && roster_refresh(fs) != E_NOT_FOUND)
        pause_for(NS_PER_S);
}

void power_on(uint32_t node)
{
    if (world.roster && below(2))
        world.nodes[node].has_table_at = true_now() + below(3 * ELECTION_TIME);
    world.nodes[node].fs = allocate(sizeof(struct fs));
    fs_create(on(node));
    fs_init(on(node), number_of(node), world.nodes[node].domain);
    if (world.stops_clocks) /* this task has the true time, and the node may still be paused */
        on(node)->started_at = larger(true_now(), world.nodes[node].resumes_at) - world.nodes[node].paused_time;
    on(node)->drives[0].added_at = on(node)->started_at;
    host_log(on(node), "power on");
    spawn(on(node), join_task);
}

void power_off(uint32_t node)
{
    struct node *n = &world.nodes[node];
    if (!n->fs)
        return;
    host_log(n->fs, "power off");
    end_tasks_of(n->fs);
    n->fs = NULL;
    expire_grants();
    for (uint32_t drive = 0; drive <= n->more_count; drive++)
        disk_lose_power(disk_in(node, drive));
    if (n->disk.in_memory)
        blank_disk(node);
}

static void power_cut_task(struct fs *unused)
{
    for (uint32_t node = 1; node <= world.count; node++) {
        if (world.nodes[node].doomed)
            power_off(node);
        world.nodes[node].doomed = false;
    }
}

void cut_power_soon(uint32_t node)
{
    world.nodes[node].doomed = true;
    spawn(NULL, power_cut_task);
}

void isolate(uint32_t node, bool isolated)
{
    expire_grants();
    world.nodes[node].isolated = isolated;
    world.nodes[node].isolated_at = true_now();
}

uint32_t draw_count(uint32_t least, uint32_t most)
{
    const uint32_t drawn = least + (uint32_t)below(most - least + 1);
    return world.wanted_count ? world.wanted_count : drawn;
}

bool runs_programs(uint32_t node)
{
    return node * BUSY_MACHINES / world.count != (node - 1) * BUSY_MACHINES / world.count;
}

/* Among many machines, most would not matter to the programs. */
uint32_t draw_victim(void)
{
    uint32_t node = 1 + (uint32_t)below(world.count);
    if (world.count <= BUSY_MACHINES || !below(4))
        return node;
    if (below(2) && on(node) && on(node)->roster) {
        const struct placement root = roster_place(on(node)->roster, ROOT_INODE);
        return machine_of(root.replicas[below(root.count)].node);
    }
    while (!runs_programs(node))
        node++;
    return node;
}

void start_cluster(uint32_t nodes, uint64_t disk_bytes, bool in_memory)
{
    world.count = nodes;
    spawn(NULL, network_task);
    for (uint32_t node = 1; node <= nodes; node++) {
        world.nodes[node].disk = (struct disk){.bytes = disk_bytes, .in_memory = in_memory};
        blank_disk(node);
        power_on(node);
    }
}

/* A node that has started has no table until it has heard a leader. Its other reads of Raft succeed meanwhile, which
 * stands for a table that was read just before them. */
static bool has_table(const struct fs *fs)
{
    struct node *n = &world.nodes[machine_of(fs->node)];
    if (true_now() < n->has_table_at && (n->isolated || n->lacks_raft))
        n->has_table_at = true_now() + ELECTION_TIME;
    return true_now() >= n->has_table_at;
}

err_t host_nodes(struct fs *fs, struct array *node_states)
{
    pause_for(below(NS_PER_MS));
    for (uint32_t node = 1; node <= world.count && has_table(fs); node++) {
        const struct sim_link link = link_between(node, machine_of(fs->node));
        const bool is_up = reaches(machine_of(fs->node), node) && !(link.is_cut && !link.is_quiet);
        struct node_state state = {number_of(node), is_up, world.nodes[node].drained, false,
                                   on(node) ? on(node)->incarnation : 0};
        array_add(node_states, SLICE_OF(state));
    }
    return E_OK;
}

uint32_t host_node_count(struct fs *fs)
{
    if (!has_table(fs))
        return 1;
    return world.seems_large ? NODES_MAX + 1 : world.count;
}

err_t reach_raft(const struct fs *fs)
{
    pause_for(below(5 * NS_PER_MS));
    const struct node *n = &world.nodes[machine_of(fs->node)];
    return n->isolated || n->lacks_raft ? E_UNKNOWN : E_OK;
}

err_t host_roster_get(struct fs *fs, struct buffer **roster, uint64_t *revision)
{
    TRY(reach_raft(fs));
    *roster = buffer_hold(world.roster);
    *revision = world.roster_revision;
    return world.roster ? E_OK : E_NOT_FOUND;
}

err_t host_roster_put(struct fs *fs, struct slice roster, uint64_t if_revision)
{
    TRY(reach_raft(fs));
    if (if_revision != world.roster_revision)
        return E_CONFLICT;
    world.roster = buffer_join(roster, NO_BYTES);
    world.roster_revision++;
    return reach_raft(fs);
}

static struct mark *find_mark(uint64_t store)
{
    EACH (struct mark, mark, world.marks) {
        if (mark->store == store)
            return mark;
    }
    return NULL;
}

err_t host_mark_get(struct fs *fs, uint64_t store, uint64_t *mark, uint64_t *revision)
{
    TRY(reach_raft(fs));
    if (!has_mark(store))
        return E_NOT_FOUND;
    *mark = find_mark(store)->stamp;
    *revision = find_mark(store)->revision;
    return E_OK;
}

err_t host_mark_put(struct fs *fs, uint64_t store, uint64_t stamp, uint64_t *revision)
{
    static uint64_t last_revision;
    const struct mark absent = {.store = store};
    TRY(reach_raft(fs));
    struct mark *mark = find_mark(store) ? find_mark(store) : array_add(&world.marks, SLICE_OF(absent));
    if (mark->revision != *revision)
        return E_CONFLICT;
    EXPECT(stamp >= mark->stamp);
    *mark = (struct mark){store, stamp, ++last_revision};
    *revision = last_revision;
    return reach_raft(fs);
}

bool has_mark(uint64_t store)
{
    return find_mark(store) && find_mark(store)->stamp;
}

err_t host_marks_list(struct fs *fs, struct array *listed_marks)
{
    TRY(reach_raft(fs));
    EACH (const struct mark, mark, world.marks) {
        const struct listed_mark listed = {mark->store, mark->revision};
        if (mark->stamp)
            array_add(listed_marks, SLICE_OF(listed));
    }
    return E_OK;
}

err_t host_mark_delete(struct fs *fs, struct listed_mark mark)
{
    TRY(reach_raft(fs));
    if (find_mark(mark.store)->revision != mark.revision)
        return E_CONFLICT;
    *find_mark(mark.store) = (struct mark){.store = mark.store};
    return reach_raft(fs);
}

static struct tally_key *tally_key_of(uint32_t user)
{
    const struct tally_key unset = {.user = user};
    EACH (struct tally_key, key, world.tallies) {
        if (key->user == user)
            return key;
    }
    return array_add(&world.tallies, SLICE_OF(unset));
}

err_t host_tally_get(struct fs *fs, uint32_t user, struct tally *tally, uint64_t *revision)
{
    const struct tally_key *key = tally_key_of(user);
    if (!key->revision)
        return E_NOT_FOUND;
    *tally = key->tally;
    *revision = key->revision;
    return E_OK;
}

err_t host_tally_put(struct fs *fs, uint32_t user, struct tally tally, uint64_t if_revision)
{
    TRY(reach_raft(fs));
    struct tally_key *key = tally_key_of(user);
    if (key->revision != if_revision)
        return E_CONFLICT;
    *key = (struct tally_key){user, if_revision + 1, tally};
    return reach_raft(fs);
}

/* There is no free memory for a cache, so reads reach the replicas. */
void host_cache_put(struct fs *fs, uint64_t id, const struct buffer *chunk) {}

bool host_cache_has(struct fs *fs, uint64_t id)
{
    return false;
}

struct buffer *host_cache_get(struct fs *fs, uint64_t id)
{
    return NULL;
}
