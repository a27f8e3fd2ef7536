/* Chooses the clock that this node follows, and steers the kernel's real time towards it.
 *
 *   - A node follows its NTP server. Without one it follows the leader.
 *   - A leader that has just booted takes the time of a node that is set already. If there is none, it takes the median
 *     of the hardware clocks, so that one dead battery does not date the cluster.
 *   - `date -s` writes CLOCK_KEY and sets its own node. The key's revision is the generation of that time. No node
 *     follows a clock of an older generation, and a leader that lacks the newest one looks for it on the other nodes.
 *   - A leader whose NTP server is silent looks for a node whose server answers. It asks up to 63 nodes each time.
 */
#include "server.h"
#include "steer.h"

#include <idl/net.h>

#define CLOCK_KEY          NODE_KEY_PREFIX "clock"
#define NTP_VALID_NS       (1024 * NS_PER_S)
#define NTP_UNCERTAINTY_NS 1000000u
#define SILENCE_NS         (20 * NS_PER_S)
#define SURVEY_WAIT_NS     (3 * NS_PER_S) /* for the members that boot last */
#define HARDWARE_NS        (3600 * NS_PER_S)
#define NOTABLE_NS         (2 * (int64_t)NS_PER_S) /* a hardware clock counts whole seconds */
#define RETRY_MAX_NS       (64 * NS_PER_S)
#define YEAR_2100_NS       (4102444800 * NS_PER_S)
#define SPREAD_NS          (NS_PER_S / 4) /* for each 64 nodes, lest all ask a new leader at once */

static struct {
    struct os_mutex lock; /* of all but the last three fields, which are the thread's */
    struct steer steer;
    enum clock_source source;
    uint32_t reference;
    int64_t offset_ns;
    uint64_t generation, read_ns, hardware_set_ns;
    uint64_t due_ns, retry_ns, leading_since_ns;
} own;

bool clock_is_set(void)
{
    return own.source != CLOCK_SOURCE_HARDWARE;
}

/* The caller holds the lock. */
static void correct(void)
{
    const uint64_t now = shoal_now_ns();
    const struct correction c = steer_correct(&own.steer, now, os_clock(CLOCK_ID_REALTIME_NS));
    const bool notable = llabs(c.step_ns) >= NOTABLE_NS;
    const bool sets_hardware = notable || (clock_is_set() && now >= own.hardware_set_ns + HARDWARE_NS);
    if (sets_hardware)
        own.hardware_set_ns = now;
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_CLOCK, (uint64_t)c.step_ns, (uint64_t)c.rate_ppb,
               sets_hardware, 0);
    if (!notable)
        return;
    const long long seconds = llabs(c.step_ns) / (long long)NS_PER_S;
    const char *direction = c.step_ns > 0 ? "forward" : "back";
    os_log("clock: set %s by %lld s", direction, seconds);
    event_add("clock", THIS_NODE, "the clock was set %s by %lld s", direction, seconds);
}

/* The caller holds the lock. */
static void follow(const struct reading *r, enum clock_source source, uint32_t reference, uint64_t generation)
{
    const uint64_t real_then = os_clock(CLOCK_ID_REALTIME_NS) - (shoal_now_ns() - r->at_ns);
    steer_read(&own.steer, r, source != own.source || reference != own.reference || generation != own.generation);
    own.source = source;
    own.reference = reference;
    own.generation = generation;
    own.offset_ns = source == CLOCK_SOURCE_OWN ? 0 : (int64_t)(r->time_ns - real_then); /* no reading would follow */
    own.read_ns = r->at_ns;
    correct();
}

/* False: an admin has set this node's clock since that reading. */
static bool follow_node(const struct control_clock *c, enum clock_source source, uint32_t node, uint64_t generation)
{
    os_mutex_lock(&own.lock);
    const bool current = generation >= own.generation;
    if (current)
        follow(&(struct reading){c->at_ns, c->time_ns, c->uncertainty_ns}, source, node, generation);
    os_mutex_unlock(&own.lock);
    return current;
}

/* E_OK: the server's answer is recent. Otherwise as net.time. */
static err_t follow_ntp(uint64_t generation)
{
    static handle_t net;
    struct reading r = {.uncertainty_ns = NTP_UNCERTAINTY_NS};
    uint32_t server;
    err_t err = E_OK;
    if (!net)
        err = os_lookup("net", os_deadline_ms(ANSWER_MS), &net);
    if (!err)
        err = net_time(net, os_deadline_ms(ANSWER_MS), &r.time_ns, &r.at_ns, &server);
    if (err == E_GONE) {
        os_handle_close(net);
        net = HANDLE_NONE;
    }
    if (err)
        return err;
    if (shoal_now_ns() - r.at_ns > NTP_VALID_NS)
        return E_AGAIN;
    os_mutex_lock(&own.lock);
    if (own.source != CLOCK_SOURCE_NTP || r.at_ns != own.read_ns)
        follow(&r, CLOCK_SOURCE_NTP, server, generation);
    own.generation = generation;
    os_mutex_unlock(&own.lock);
    return E_OK;
}

static void report_silence(bool silent)
{
    static uint64_t since_ns;
    static bool reported;
    if (!silent)
        since_ns = 0;
    else if (!since_ns)
        since_ns = shoal_now_ns();
    const bool lasts = silent && shoal_now_ns() - since_ns >= SILENCE_NS;
    if (lasts && !reported)
        os_log_warning("clock: no NTP server gives the time");
    reported = lasts;
}

static void schedule(bool succeeded)
{
    own.retry_ns = succeeded ? 0 : own.retry_ns + own.retry_ns / 4 + NS_PER_S / 20;
    if (own.retry_ns >= RETRY_MAX_NS)
        own.retry_ns = RETRY_MAX_NS;
    own.due_ns = shoal_now_ns() + (succeeded ? own.steer.interval_s * NS_PER_S : own.retry_ns);
}

static void follow_leader(uint32_t leader, uint64_t generation)
{
    struct control_clock c;
    schedule(!control_clock_read(shoal_cluster(), leader, CLOCK_TRIES, &c) && c.source != CLOCK_SOURCE_HARDWARE &&
             c.generation >= generation && follow_node(&c, CLOCK_SOURCE_NODE, leader, c.generation));
}

/* ---- on the leader ---- */

/* This node's clock runs on as it is. A drift that was learnt from another node is no better than its own. */
static void run_free(uint64_t generation)
{
    os_mutex_lock(&own.lock);
    if (own.source == CLOCK_SOURCE_NODE)
        own.steer.drift_ppb = 0;
    if (generation >= own.generation)
        follow(&(struct reading){shoal_now_ns(), os_clock(CLOCK_ID_REALTIME_NS), 0}, CLOCK_SOURCE_OWN, 0, generation);
    os_mutex_unlock(&own.lock);
}

static void survey(uint32_t own_node, uint64_t generation)
{
    const struct control_clock clock = {.time_ns = os_clock(CLOCK_ID_REALTIME_NS),
                                        .at_ns = shoal_now_ns(),
                                        .source = clock_is_set() ? CLOCK_SOURCE_OWN : CLOCK_SOURCE_HARDWARE,
                                        .generation = own.generation};
    const struct survey s = clock_survey(&clock, own_node, generation);
    const bool cold = s.best.source == CLOCK_SOURCE_HARDWARE;
    if (cold && s.lacks_members && shoal_now_ns() - own.leading_since_ns < SURVEY_WAIT_NS)
        return;
    if (cold || s.best_node)
        follow_node(&s.best, CLOCK_SOURCE_OWN, 0, s.best.generation > generation ? s.best.generation : generation);
    else if (own.generation < generation)
        run_free(generation);
    own.due_ns = shoal_now_ns() + RETRY_MAX_NS;
}

/* A leader whose NTP server is silent asks whether another node's answers. */
static void lead(uint32_t own_node, uint64_t generation, bool has_server)
{
    if (!own.leading_since_ns)
        own.leading_since_ns = shoal_now_ns();
    if (own.source == CLOCK_SOURCE_NODE || own.source == CLOCK_SOURCE_NTP)
        run_free(own.generation);
    if (!clock_is_set() || own.generation < generation || (has_server && shoal_now_ns() >= own.due_ns))
        survey(own_node, generation);
}

/* ---- the thread ---- */

static uint64_t stored_generation(void)
{
    char value[16];
    uint64_t revision = 0;
    return cluster_get_local(shoal_cluster(), DEADLINE_NEVER, CLOCK_KEY, &revision, value, sizeof value, NULL)
               ? 0
               : revision;
}

/* Returns whether this node has a leader but not yet its time. */
static bool synchronize(void)
{
    static uint64_t seen_generation;
    static uint32_t seen_leader;
    struct cluster_status status;
    if (shoal_cluster_status(shoal_cluster(), DEADLINE_NEVER, &status))
        return false;
    const uint64_t generation = stored_generation();
    const err_t ntp = follow_ntp(generation);
    report_silence(ntp == E_AGAIN);
    const uint32_t leader = status.state == CLUSTER_MEMBER || status.role == ROLE_LEADER ? status.leader : 0;
    if (generation != seen_generation || (leader && leader != seen_leader)) {
        own.due_ns = shoal_now_ns() + (status.node ? status.node - 1 : 0) / NODES_MAX * SPREAD_NS;
        own.retry_ns = 0;
    }
    seen_generation = generation;
    if (leader)
        seen_leader = leader;
    if (status.role != ROLE_LEADER)
        own.leading_since_ns = 0;
    if (ntp == E_OK || !leader)
        return false;
    if (status.role == ROLE_LEADER)
        lead(status.node, generation, ntp == E_AGAIN);
    else if (shoal_now_ns() >= own.due_ns)
        follow_leader(leader, generation);
    return (!clock_is_set() || own.generation < generation) && own.retry_ns < NS_PER_S;
}

void clock_thread(void)
{
    for (uint32_t round = 0;; round++) {
        const bool urgent = synchronize() || (!clock_is_set() && round < 100);
        os_mutex_lock(&own.lock);
        correct();
        os_mutex_unlock(&own.lock);
        usleep(urgent ? 200000 : 1000000);
    }
}

/* ---- requests ---- */

err_t clock_handle_read(struct request *r, const struct node_clock_in *in, struct node_clock_out *out)
{
    os_mutex_lock(&own.lock);
    *out = (struct node_clock_out){.time_ns = os_clock(CLOCK_ID_REALTIME_NS),
                                   .source = own.source,
                                   .reference = own.reference,
                                   .offset_ns = own.offset_ns,
                                   .age_ns = shoal_now_ns() - own.read_ns,
                                   .generation = own.generation};
    os_mutex_unlock(&own.lock);
    return E_OK;
}

/* Blocks. Any node's server counts: that node would keep its time, and could hand it back to the others. */
static bool is_bound_to_ntp(void)
{
    struct control_clock c;
    struct members m = {0};
    if (own.source == CLOCK_SOURCE_NTP && shoal_now_ns() - own.read_ns <= NTP_VALID_NS)
        return true;
    const uint32_t own_node = status_read().node;
    for (const struct cluster_node *n = members_next(&m); n; n = members_next(&m))
        if (n->state == CLUSTER_NODE_UP && n->node != own_node &&
            !control_clock_read(shoal_cluster(), n->node, 1, &c) && c.source == CLOCK_SOURCE_NTP)
            return true;
    return false;
}

/* Blocks for the commit. No other node can read this clock between the key's change and the step. */
err_t clock_handle_set(struct request *r, const struct node_set_time_in *in, struct node_set_time_out *out)
{
    const struct reading wanted = {shoal_now_ns(), in->time_ns, 0};
    const char format[] = {'0' + NODE_RECORD_FORMAT};
    struct cluster_status status;
    uint64_t generation = 0;
    if (!is_admin(in->authority))
        return E_NO_RIGHT;
    if (in->time_ns >= YEAR_2100_NS)
        return E_RANGE;
    if (is_bound_to_ntp())
        return E_BUSY;
    err_t err = shoal_cluster_status(shoal_cluster(), DEADLINE_NEVER, &status);
    if (!err && status.role) {
        if (can_commit(&status))
            err = shoal_put(shoal_cluster(), os_deadline_ms(ANSWER_MS), CLOCK_KEY, format, sizeof format,
                            SHOAL_ANY_REVISION, &generation);
        else
            err = E_NOT_DELIVERED;
    }
    if (err)
        return err;
    os_mutex_lock(&own.lock);
    own.steer.must_step = true;
    follow(&wanted, CLOCK_SOURCE_OWN, 0, generation);
    os_mutex_unlock(&own.lock);
    return E_OK;
}
