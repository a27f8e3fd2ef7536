/* Asking the kernel's cluster service. */
#include "membership/versions.h"
#include "nodes/summary.h"
#include "shoal.h"

#include <control/health.h>
#include <control/node.h>
#include <control/processes.h>
#include <idl/cluster.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

uint64_t soon(void)
{
    return shoal_in_ms(5000);
}

handle_t cluster_handle(void)
{
    handle_t cluster = shoal_cluster();
    if (!cluster)
        fail("this program has no handle to the cluster service");
    return cluster;
}

bool cluster_status_read(struct cluster_status *out)
{
    memset(out, 0, sizeof *out);
    return shoal_cluster() && shoal_cluster_status(shoal_cluster(), SHOAL_NEVER, out) == E_OK;
}

const struct control_nodes *cluster_nodes_now(void)
{
    static struct control_nodes nodes;
    if (shoal_cluster() && control_nodes_read(shoal_cluster(), SHOAL_NEVER, &nodes) == E_NO_MEMORY)
        exit(fail("out of memory"));
    return &nodes;
}

uint32_t cluster_node_number(const char *word)
{
    struct control c;
    uint32_t node = 0;
    control_open(&c, shoal_cluster(), SHOAL_NEVER);
    if (control_node_find(&c, word, &node) == E_CONFLICT)
        exit(fail("%s", c.error));
    control_close(&c);
    return node;
}

const char *node_error_text(uint32_t node, err_t err)
{
    static char text[CONTROL_TEXT_BYTES];
    return control_node_error_text(control(), node, err, text);
}

const char *waiting_text(const struct cluster_status *s)
{
    static char text[CONTROL_TEXT_BYTES];
    return control_waiting_text(s, text);
}

void warn_without_quorum(void)
{
    struct cluster_status status;
    if (isatty(STDERR_FILENO) && cluster_status_read(&status) && !status.quorum && status.waiting[0])
        fail("warning: this node has no quorum: %s (see `status`)", waiting_text(&status));
}

/* ---- nodes ---- */

static const char *node_state(const struct cluster_node *n)
{
    static const char *const words[] = {"?", "up", "down", "removed", "refused"};
    return words[n->state < 5 ? n->state : 0];
}

static const char *node_role(const struct cluster_node *n)
{
    if (n->leader)
        return "leader";
    return n->voter ? "voter" : "learner";
}

static void show_node(const struct cluster_node *n, uint32_t self)
{
    printf("%4u%c %-14.32s %-10s %-8s %-8s %-15s %9s ago %4u%% %5u %8s  %.64s\n", n->node, n->node == self ? '*' : ' ',
           n->name, node_state(n), node_role(n), n->durable ? "durable" : "memory", address_text(n->ipv4),
           n->node == self ? "0 s" : duration_text(n->last_heard_ns), n->busy_percent, n->running,
           n->free_bytes ? size_text(n->free_bytes) : "-", n->note);
}

static void show_load(const struct control_nodes *nodes)
{
    uint64_t members = 0, up = 0, cpus = 0, busy = 0, processes = 0, free_bytes = 0;
    for (const struct cluster_node *n = nodes->rows; n < nodes->rows + nodes->count; n++) {
        members += n->state != CLUSTER_NODE_REMOVED;
        if (n->state != CLUSTER_NODE_UP)
            continue;
        up++;
        cpus += n->cpus;
        busy += (uint64_t)n->busy_percent * n->cpus;
        processes += n->running;
        free_bytes += n->free_bytes;
    }
    printf("up: %lu of %lu nodes, with %lu CPUs (%lu%% busy), %lu processes and %.1f GiB of free memory\n", up, members,
           cpus, cpus ? busy / cpus : 0, processes, (double)free_bytes / (1 << 30));
}

static void show_groups(const struct control_nodes *nodes)
{
    struct summary summary = {0};
    for (const struct cluster_node *n = nodes->rows; n < nodes->rows + nodes->count; n++)
        summary_add(&summary, n->node, n->note, "%-8s %-8s %-8s", node_state(n), node_role(n),
                    n->durable ? "durable" : "memory");
    summary_print(&summary, "STATE    ROLE     LOG");
    show_load(nodes);
}

static void show_rows(const struct control_nodes *nodes, uint32_t self)
{
    printf(
        "NODE  NAME           STATE      ROLE     LOG      ADDRESS              HEARD     BUSY PROCS     FREE  NOTE\n");
    for (uint32_t i = 0; i < nodes->count; i++)
        show_node(&nodes->rows[i], self);
}

bool show_refused_frames(const struct cluster_status *s, const char *heading)
{
    const uint64_t counts[] = {s->frames_wrong_key, s->frames_replayed, s->frames_damaged,  s->frames_foreign,
                               s->frames_old_key,   s->frames_excess,   s->frames_false_log};
    static const char *const words[] = {"wrong key",   "replayed",     "damaged",      "other cluster",
                                        "dropped key", "rate-limited", "wrong log key"};
    const char *before = heading;
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        uint32_t from = s->refused_ipv4[i];
        if (!counts[i])
            continue;
        printf("%s%llu %s (last from %u.%u.%u.%u)", before, (unsigned long long)counts[i], words[i], from & 255,
               from >> 8 & 255, from >> 16 & 255, from >> 24);
        before = ", ";
    }
    return before != heading;
}

/* Who is no member cannot have a row: what it sent has a line. */
static void show_refused(const struct cluster_status *s)
{
    if (show_refused_frames(s, "refused frames: "))
        putchar('\n');
    if (s->carrier_malformed || s->carrier_broken)
        printf("refused from this node's network server: %llu malformed records, broken rings %llu times\n",
               (unsigned long long)s->carrier_malformed, (unsigned long long)s->carrier_broken);
}

static int show_nodes(const struct listing_format *format)
{
    static struct control_versions versions;
    struct cluster_status status;
    if (format->as_json && control_nodes_write(control(), &(struct json){.out = stdout}, NULL))
        return fail("%s", control()->error);
    if (format->as_json)
        return 0;
    if (!cluster_status_read(&status))
        return fail("the cluster service does not answer");
    const struct control_nodes *nodes = cluster_nodes_now();
    (void)control_versions_read(shoal_cluster(), &versions);
    control_note_storage(shoal_cluster(), &status, nodes->rows, nodes->count);
    if (summary_is_wanted(format, nodes->count))
        show_groups(nodes);
    else
        show_rows(nodes, status.node);
    if (nodes->count == 0)
        printf("no members are known: %s\n", status.waiting[0] ? waiting_text(&status) : "this node runs alone");
    if (status.voters[0])
        printf("voters: %.256s\n", status.voters);
    versions_summarize(&versions);
    show_refused(&status);
    return 0;
}

static const struct {
    const char *word;
    uint32_t action; /* enum cluster_members */
} members_words[] = {{"add", CLUSTER_MEMBERS_ADD},
                     {"promote", CLUSTER_MEMBERS_PROMOTE},
                     {"demote", CLUSTER_MEMBERS_DEMOTE},
                     {"transfer", CLUSTER_MEMBERS_TRANSFER}};

static int change_members(uint32_t action, const char *which)
{
    char words[CONTROL_TEXT_BYTES];
    if (control_node_change(control(), which, action, words))
        return fail("%s", control()->error);
    puts(words);
    return 0;
}

static bool has_other_role(const struct control_versions *versions, uint32_t node)
{
    const struct cluster_version *row = control_versions_find(versions, node);
    return row && row->role != CLUSTER_MEMBERS_ADD && row->role != CLUSTER_MEMBERS_DRAIN;
}

/* It takes a set, because an upgrade that stops can leave many nodes drained. For one node it is `nodes add`, but a set
 * leaves the promoted, demoted and removed ones as they are. */
static int undrain(const char *which)
{
    static struct control_versions versions;
    struct node_set nodes = {0};
    if (control_node_set_parse(control(), which, &nodes))
        return fail("%s", control()->error);
    if (node_set_count(&nodes) > 1 && control_versions_read(shoal_cluster(), &versions))
        return fail("cannot read the roles of the nodes; see `status`");
    EACH_NODE_OF (node, &nodes) {
        char words[CONTROL_TEXT_BYTES];
        if (has_other_role(&versions, node)) {
            printf("node %u: is not drained\n", node);
            continue;
        }
        if (control_node_change_unchecked(control(), node, CLUSTER_MEMBERS_ADD, words))
            return fail("%s", control()->error);
        puts(words);
        admin_action_record();
    }
    return 0;
}

static int members_run(const char *word, const char *which)
{
    for (size_t i = 0; i < sizeof members_words / sizeof members_words[0]; i++)
        if (strcmp(members_words[i].word, word) == 0)
            return change_members(members_words[i].action, which);
    return usage();
}

static int rename_node(const char *which, const char *name)
{
    uint32_t node;
    if (control_node_find(control(), which, &node) || control_node_rename(control(), node, name))
        return fail("%s", control()->error);
    printf("node %u: now named %s\n", node, name);
    return 0;
}

int nodes_run(int argc, char **argv)
{
    if (argc == 1 || argv[1][0] == '-') {
        struct listing_format format;
        if (!listing_format_parse(argv + 1, &format))
            return usage();
        return cluster_handle() ? show_nodes(&format) : 1;
    }
    if (strcmp(argv[1], "drain") == 0 || strcmp(argv[1], "remove") == 0)
        return departure_run(argc, argv);
    if (strcmp(argv[1], "encrypt") == 0)
        return encrypt_run(argc, argv);
    const bool renames = strcmp(argv[1], "rename") == 0;
    const int count = renames ? 2 : 1;
    if (!parse_words(argv + 2, NULL, CLI_DASH_OPERANDS, count, count) || strcmp(argv[1], "transfer") == 0)
        return usage();
    if (!cluster_handle())
        return 1;
    if (strcmp(argv[1], "undrain") == 0)
        return undrain(parsed.operands[0]);
    return renames ? rename_node(parsed.operands[0], parsed.operands[1]) : members_run(argv[1], parsed.operands[0]);
}

/* ---- raft ---- */

static int show_raft_json(void)
{
    struct cluster_status status;
    if (!cluster_status_read(&status))
        return fail("the cluster service does not answer");
    control_status_json(&(struct json){.out = stdout}, NULL, &status);
    return 0;
}

int raft_run(int argc, char **argv)
{
    char text[CLUSTER_RAFT_TEXT_MAX + 1];
    uint32_t length;
    bool as_json = false;
    const struct cli_option raft_options[] = {CLI_FLAG("json", 0, &as_json), CLI_END};
    if (argc > 1 && strcmp(argv[1], "transfer") == 0) {
        if (!parse_words(argv + 2, NULL, CLI_DASH_OPERANDS, 1, 1))
            return usage();
        return cluster_handle() ? members_run(argv[1], parsed.operands[0]) : 1;
    }
    if (argc > 1 && argv[1][0] != '-')
        return raft_by_hand_run(argc, argv);
    if (!parse_words(argv + 1, raft_options, 0, 0, 0))
        return usage();
    if (as_json)
        return show_raft_json();
    handle_t cluster = cluster_handle();
    if (!cluster)
        return 1;
    err_t err = cluster_raft(cluster, SHOAL_NEVER, text, sizeof text - 1, &length);
    if (err)
        return fail("%s", words_for(err));
    fwrite(text, 1, length, stdout);
    return 0;
}

/* A node that is up and has no process server is restarting it. */
err_t node_processes_until(uint32_t node, uint64_t deadline, handle_t *service)
{
    enum { PAUSE_US = 100000 };
    for (struct cluster_node row;; usleep(PAUSE_US)) {
        const err_t err = control_process_service(control(), node, service);
        if ((err != E_NOT_FOUND && err != E_GONE) || control_node_read(control()->cluster, soon(), node, &row) ||
            row.state != CLUSTER_NODE_UP)
            return err;
        if (shoal_now_ns() >= deadline)
            return E_TIMED_OUT;
    }
}

err_t node_processes(uint32_t node, handle_t *service)
{
    return node_processes_until(node, DEADLINE_NEVER, service);
}
