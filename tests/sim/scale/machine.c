/* A machine: the hooks and the round of the kernel's cluster thread, with the kernel's default settings, and a disk. */
#include <time.h>

#include "../cheap_crypto.h"
#include "scale.h"

#define PORT            7447
#define PEER_READY      3
#define DISK_BYTES      (24u << 20)
#define DISK_NS         (300 * US)
#define DISK_RING_BYTES (8u << 20)
#define RECEIVE_AT_ONCE 64u
#define SEND_AT_ONCE    4096u
#define CURVE_NS        (200 * US)
#define FRAME_NS        1500u      /* for the cipher and the ring */
#define ROUND_NS        (5 * US)   /* where the host's time is not measured */
#define SUSPECT_NS      (200 * US) /* a longer round may include time in which the host ran something else */
#define WAKE_NS         (20 * US)
#define FLOOD_TOKEN     1u
#define KEYS            100u
#define VALUE_BYTES     100u
#define FLOOD_BYTES     3800u
#define FLOOD_PUTS      16u

/* ---- the disk ---- */

static err_t disk_read(void *context, uint64_t offset, void *to, uint32_t bytes)
{
    memcpy(to, ((struct machine *)context)->image + offset, bytes);
    return E_OK;
}

static err_t disk_write(void *context, uint64_t offset, const void *from, uint32_t bytes)
{
    memcpy(((struct machine *)context)->image + offset, from, bytes);
    return E_OK;
}

static err_t disk_flush(void *context)
{
    return E_OK;
}

static enum log_state probe_disk(struct machine *m)
{
    if (!m->has_disk)
        return LOG_NONE;
    if (!m->image) {
        m->image = calloc(1, DISK_BYTES);
        m->store = calloc(1, sizeof(*m->store));
    }
    return store_probe(m->store, &(struct disk){m, DISK_BYTES, disk_read, disk_write, disk_flush, disk_write});
}

static bool log_put(void *context, const struct log_message *request, const void *data)
{
    struct machine *m = context;
    if (m->request_count == DISK_QUEUE)
        return false;
    if (!m->request_count)
        event_add(world.now_ns + DISK_NS + world.disk_delay_ns, EVENT_DISK, m, NULL);
    m->requests[m->request_count].head = *request;
    m->requests[m->request_count++].data = request->bytes ? memcpy(malloc(request->bytes), data, request->bytes) : NULL;
    return true;
}

static void drop_requests(struct machine *m)
{
    while (m->request_count)
        free(m->requests[--m->request_count].data);
    m->disk_is_done = false;
}

static void wake_kernel(void *context) {}

static uint64_t new_epoch(void *context)
{
    return rng();
}

/* One logstore serves all machines in turn. */
static void serve_requests(struct machine *m, struct ring_end *answers)
{
    static struct serve server = {.wake_kernel = wake_kernel, .new_epoch = new_epoch};
    static struct ring_header headers[2];
    static uint8_t bytes[2][DISK_RING_BYTES];
    struct ring_end requests;
    ring_create(&headers[0], DISK_RING_BYTES);
    ring_create(&headers[1], DISK_RING_BYTES);
    ring_attach(&requests, &headers[0], bytes[0], DISK_RING_BYTES, false);
    ring_attach(&server.requests, &headers[0], bytes[0], DISK_RING_BYTES, true);
    ring_attach(&server.answers, &headers[1], bytes[1], DISK_RING_BYTES, false);
    ring_attach(answers, &headers[1], bytes[1], DISK_RING_BYTES, true);
    for (uint32_t i = 0; i < m->request_count; i++) {
        const struct log_message *head = &m->requests[i].head;
        MUST(!ring_put(&requests, head, sizeof(*head), m->requests[i].data, head->bytes), "the disk's ring is full");
    }
    drop_requests(m);
    server.store = m->store;
    server.state = m->log_state;
    serve_work(&server);
    MUST(!server.stopped, "the logstore of node %u has stopped", m->number);
    m->log_state = server.state;
}

/* ---- the other hooks ---- */

static void *take(void *context, size_t bytes)
{
    ((struct machine *)context)->memory_bytes += bytes;
    return malloc(bytes);
}

static void give(void *context, void *block, size_t bytes)
{
    ((struct machine *)context)->memory_bytes -= bytes;
    free(block);
}

static void say(void *context, enum log_event event, enum log_severity severity, const char *line)
{
    if (world.traces)
        printf("%9.3f node %u: %s\n", (double)world.now_ns / SECOND, ((struct machine *)context)->number, line);
}

/* The token is the time of the proposal. */
static void proposed(void *context, uint64_t token, const struct tables_result *result)
{
    MUST(!result->err, "a proposal of node %u fails with error %u", ((struct machine *)context)->number, result->err);
    if (token == FLOOD_TOKEN) {
        world.flood_puts++;
        return;
    }
    world.puts_done++;
    world.puts_ns += world.now_ns - token;
}

/* The node server's time is not the cluster thread's, but it is counted all the same. */
static void consult(void *context, const struct members_question *question)
{
    struct members_advice advice;
    members_advise(question, &advice);
    node_advise(((struct machine *)context)->node, &advice, sizeof(advice));
}

static void event(void *context, const struct tables_event *e) {}
static void replaced(void *context) {}
static void session_begin(void *context, uint32_t node, const uint64_t boot[2]) {}

static void session_end(void *context, uint32_t node)
{
    ((struct machine *)context)->costs.ended_links++;
}

static const uint8_t *call_next(void *context, uint32_t node, size_t *bytes_out)
{
    *bytes_out = 0;
    return NULL;
}

/* ---- power ---- */

static struct node_config config_of(const struct machine *m)
{
    struct node_config config = {.cluster_name = "scale",
                                 .node_id = {m->number * 0x9e3779b97f4a7c15ull | 1, m->number},
                                 .boot_id = {m->life, m->number},
                                 .voter_count = VOTERS,
                                 .voter = m->number <= VOTERS ? m->number : 0,
                                 .genesis = !world.is_formed,
                                 .cpus = 1,
                                 .heartbeat_ns = 100 * MS,
                                 .election_ns = 900 * MS,
                                 .port = PORT,
                                 .window_entries = 2048,
                                 .window_bytes = 512 << 10,
                                 .link_bytes = 4 << 20,
                                 .level = world.is_limited ? LEVEL_MANY_NODES - 1 : 0,
                                 .snapshot_room = 4 << 20};
    memcpy(config.cluster_key, world.boot_key, sizeof(config.cluster_key));
    snprintf(config.name, sizeof(config.name), "node%u", m->number);
    for (size_t i = 0; i < sizeof(config.random); i++)
        config.random[i] = (uint8_t)rng();
    return config;
}

void machine_boot(struct machine *m)
{
    const struct node_hooks hooks = {.context = m,
                                     .take = take,
                                     .give = give,
                                     .log_put = log_put,
                                     .proposed = proposed,
                                     .consult = consult,
                                     .event = event,
                                     .replaced = replaced,
                                     .session_begin = session_begin,
                                     .session_end = session_end,
                                     .call_next = call_next,
                                     .say = say};
    m->life++;
    m->clock_ns = SECOND + rng() % (100 * SECOND);
    m->wake_ns = UINT64_MAX;
    m->has_lease = false;
    const struct node_config config = config_of(m);
    MUST(!node_open(&config, &hooks, world.now_ns + m->clock_ns, &m->node), "node %u does not open", m->number);
    node_network(m->node, true, PEER_READY, false, m->number);
    m->log_state = probe_disk(m);
    node_log_attach(m->node, m->log_state);
    machine_wake(m, world.now_ns);
}

void machine_cut_power(struct machine *m)
{
    node_close(m->node);
    m->node = NULL;
    m->life++;
    drop_requests(m);
    while (m->ring)
        free(network_take(m));
}

bool machine_is_member(const struct machine *m)
{
    return m->node && node_state(m->node) == CLUSTER_MEMBER && node_lease_until(m->node) > world.now_ns + m->clock_ns;
}

/* ---- the host's time ---- */

static uint64_t clock_ns(clockid_t clock)
{
    struct timespec t;
    clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * SECOND + (uint64_t)t.tv_nsec;
}

/* The thread's CPU clock costs a system call, so it only corrects the wall clock where that is suspect. */
static struct {
    uint64_t wall_ns, cpu_ns;
} compared;

static uint64_t stopwatch_start(void)
{
    if (!world.measures)
        return 0;
    if (clock_ns(CLOCK_MONOTONIC) - compared.wall_ns > SUSPECT_NS) {
        compared.cpu_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID);
        compared.wall_ns = clock_ns(CLOCK_MONOTONIC);
    }
    return clock_ns(CLOCK_MONOTONIC);
}

static uint64_t stopwatch_read(uint64_t start_ns)
{
    if (!world.measures)
        return ROUND_NS;
    const uint64_t wall_ns = clock_ns(CLOCK_MONOTONIC) - start_ns, before_ns = start_ns - compared.wall_ns;
    if (wall_ns <= SUSPECT_NS)
        return wall_ns;
    const uint64_t cpu_ns = clock_ns(CLOCK_THREAD_CPUTIME_ID) - compared.cpu_ns;
    return smaller(wall_ns, cpu_ns - smaller(cpu_ns, before_ns));
}

/* ---- a round ---- */

void machine_wake(struct machine *m, uint64_t at_ns)
{
    at_ns = larger(at_ns, m->busy_until_ns);
    if (at_ns >= m->wake_ns)
        return;
    m->wake_ns = at_ns;
    event_add(at_ns, EVENT_WAKE, m, NULL);
}

static void note_lease(struct machine *m, uint64_t now_ns)
{
    const bool has_lease = node_lease_until(m->node) > now_ns;
    if (m->has_lease && !has_lease)
        m->costs.lapses++;
    m->has_lease = has_lease;
}

static void take_answers(struct machine *m, struct ring_end *answers)
{
    static struct {
        struct log_message head;
        uint8_t data[LOG_APPEND_MAX];
    } answer;
    for (uint32_t bytes; ring_take(answers, &answer, sizeof(answer), &bytes) == E_OK;)
        MUST(node_log_answer(m->node, &answer.head, answer.data), "node %u refuses its logstore's answer", m->number);
}

static uint32_t take_frames(struct machine *m, uint64_t now_ns)
{
    uint32_t count = 0;
    for (; count < RECEIVE_AT_ONCE && m->ring; count++) {
        struct packet *p = network_take(m);
        node_datagram(m->node, now_ns, (struct link_address){p->from, PORT}, p->data, p->bytes);
        free(p);
    }
    return count;
}

static err_t propose_put(struct machine *m, uint64_t token, uint32_t value_bytes)
{
    static const char value[FLOOD_BYTES];
    char name[16];
    const uint32_t bytes = (uint32_t)snprintf(name, sizeof(name), "k%u", (uint32_t)(rng() % KEYS));
    struct tables_op op = {.kind = TABLES_KEY_PUT,
                           .key_put = {TABLES_ANY_REVISION, .name = {name, bytes}, .value = {value, value_bytes}}};
    return node_propose(m->node, token, &op);
}

static void propose_puts(struct machine *m)
{
    for (; m->puts_due; m->puts_due--)
        MUST(!propose_put(m, world.now_ns, VALUE_BYTES), "node %u refuses a put", m->number);
    while (m->floods && node_proposals_in_flight(m->node) < FLOOD_PUTS && !propose_put(m, FLOOD_TOKEN, FLOOD_BYTES))
        continue;
}

void machine_round(struct machine *m)
{
    static struct {
        struct link_address to;
        size_t bytes;
        uint8_t data[SEAL_FRAME_MAX];
    } out[SEND_AT_ONCE];
    struct ring_end answers;
    const uint64_t now_ns = world.now_ns + m->clock_ns, curves = cheap_curve_operations;
    const bool has_answers = m->disk_is_done;
    uint32_t sent = 0;
    if (has_answers)
        serve_requests(m, &answers);
    note_lease(m, now_ns);

    const uint64_t start_ns = stopwatch_start();
    if (has_answers)
        take_answers(m, &answers);
    const uint32_t received = take_frames(m, now_ns);
    propose_puts(m);
    node_run(m->node, now_ns);
    while (sent < SEND_AT_ONCE) {
        out[sent].bytes = node_output(m->node, now_ns, &out[sent].to, out[sent].data);
        if (!out[sent].bytes)
            break;
        sent++;
    }
    const uint64_t due_ns = node_deadline(m->node);
    const uint64_t busy_ns = stopwatch_read(start_ns) + (cheap_curve_operations - curves) * CURVE_NS +
                             (uint64_t)(received + sent) * FRAME_NS;

    MUST(!m->node->problem, "node %u stops: %s", m->number, m->node->problem);
    note_lease(m, now_ns);
    m->costs.busy_ns += busy_ns;
    m->costs.frames += received + sent;
    m->costs.longest_round_ns = larger(m->costs.longest_round_ns, busy_ns);
    m->busy_until_ns = world.now_ns + busy_ns;
    for (uint32_t i = 0; i < sent; i++)
        network_send(m, out[i].to.ipv4, m->busy_until_ns - (uint64_t)(sent - 1 - i) * FRAME_NS, out[i].data,
                     out[i].bytes);
    machine_wake(m, m->ring ? 0 : world.now_ns + smaller(due_ns - smaller(due_ns, now_ns), SECOND) + WAKE_NS);
}
