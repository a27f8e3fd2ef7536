/* status and the list of services, of any node. */
#include "../shoal.h"

#include <abi/process.h>
#include <abi/topology.h>
#include <control/storage.h>
#include <idl/process.h>
#include <jobs/registration.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "encryption.h"
#include "node_view.h"
#include "protection.h"

#define OBSTACLES_MS 2000u

static const char *const service_states[] = {"waiting", "running", "restarting", "ended", "failed"};

static void show_raft(const struct cluster_status *s)
{
    static const char *const roles[] = {"no role", "learner", "follower", "candidate", "leader"};
    char leader[24] = "no leader";
    if (s->leader)
        snprintf(leader, sizeof leader, "leader %u", s->leader);
    printf("node        %u, %s, %s, %s; %s, term %llu, applied %llu of %llu%s\n", s->node, WORD_OF(roles, s->role),
           s->voter ? "votes" : "does not vote", s->durable ? "durable" : "in memory", leader,
           (unsigned long long)s->term, (unsigned long long)s->applied, (unsigned long long)s->last_index,
           s->quorum ? "" : "; NO QUORUM");
}

static void show_cluster(const struct node_view *view)
{
    static const char *const states[] = {"alone",   "waiting for the log",    "looking for other nodes",
                                         "joining", "creating a new cluster", "waiting for a leader or catching up",
                                         "member"};
    struct cluster_status s = view->cluster;
    if (!view->has_cluster) {
        printf("cluster     no cluster service answers\n");
        return;
    }
    printf("cluster     %s%s%s\n", s.cluster_name, s.cluster_name[0] ? ": " : "", states[s.state < 7 ? s.state : 0]);
    if (s.cluster_id[0] | s.cluster_id[1])
        printf("cluster id  %016llx%016llx\n", (unsigned long long)s.cluster_id[0],
               (unsigned long long)s.cluster_id[1]);
    if (s.voters[0])
        printf("voters      %.256s\n", s.voters);
    if (s.waiting[0])
        printf("waiting     %s\n", s.waiting);
    if (s.reason)
        printf("reason      %s. %s\n", control_reason_of(&s).code, control_reason_of(&s).advice);
    if (s.node)
        show_raft(&s);
    printf("links       %u of %u node%s up", s.nodes_up, s.nodes_known, s.nodes_known == 1 ? "" : "s");
    show_refused_frames(&s, "; frames refused: ");
    putchar('\n');
}

static uint64_t unused_bytes(const struct node_view *view)
{
    struct topology topology = {0};
    (void)process_topology(view->server, node_view_deadline(), &topology, sizeof topology, NULL);
    return (uint64_t)topology.unused_mib << 20;
}

static void warn_of_unused_hardware(const struct node_view *view)
{
    const struct system_info *info = &view->system;
    const uint64_t bytes = unused_bytes(view);
    if (info->cpus_failed)
        printf("WARNING     %u of %u CPUs are not used: they did not start, or exceed the limit of %u\n",
               info->cpus_failed, info->cpus + info->cpus_failed, CPU_MASK_BITS);
    if (bytes)
        printf("WARNING     %s of memory are not used: the firmware has set them aside\n", size_text(bytes));
}

static void show_machine(const struct node_view *view)
{
    struct system_info info = view->system;
    printf("machine     Shoal %.32s, up %s, %u CPU%s, %s of %s memory used\n", info.version,
           duration_text(view->uptime_ns), info.cpus, info.cpus == 1 ? "" : "s",
           size_text(info.usable_bytes - info.free_bytes), size_text(info.usable_bytes));
    printf("protection  %s, %s\n", info.dma_protected ? "DMA protected" : "DMA unprotected",
           info.has_entropy ? "entropy available" : "NO ENTROPY: no links to other nodes");
    protection_show(view, NULL);
}

static void show_service(const struct service_row *s, uint32_t node)
{
    char id[24] = "-";
    if (s->state == SERVICE_RUNNING)
        snprintf(id, sizeof id, "%u.%u", (unsigned)node, (unsigned)s->serial);
    const char *end_label = "";
    if (s->last_end[0])
        end_label = s->progress[0] ? "; last ended: " : "last ended: ";
    printf("%-14s %-10s %7s %8u  %s%s%s\n", s->name, WORD_OF(service_states, s->state), id, (unsigned)s->restarts,
           s->progress, end_label, s->last_end);
}

static void service_json(struct json *j, const struct service_row *s)
{
    json_object(j, NULL);
    JSON_FIELD(j, "name", s->name);
    json_string(j, "state", WORD_OF(service_states, s->state));
    json_uint(j, "restarts", s->restarts);
    json_uint(j, "memory_bytes", s->memory_bytes);
    JSON_FIELD(j, "detail", s->progress);
    JSON_FIELD(j, "last_end", s->last_end);
    json_end(j);
}

/* As a table, or with `j` as the array `key`. */
static int show_services(const struct node_view *view, struct json *j, const char *key)
{
    static struct service_row rows[PROCESS_SERVICES_ROWS_MAX / sizeof(struct service_row)];
    uint32_t position = 0, length;
    err_t err;
    if (j)
        json_array(j, key);
    else
        printf("SERVICE        STATE      PROCESS RESTARTS  DETAIL\n");
    for (;;) {
        err = process_services(view->server, node_view_deadline(), position, &position, rows, sizeof rows, &length);
        if (err || !length)
            break;
        for (uint32_t i = 0; i < length / sizeof rows[0]; i++) {
            if (j)
                service_json(j, &rows[i]);
            else
                show_service(&rows[i], view->cluster.node);
        }
    }
    if (j)
        json_end(j);
    return err ? fail("cannot list the services: %s", os_error_text(err)) : 0;
}

int list_services(bool as_json)
{
    struct node_view view;
    struct json j = {.out = stdout};
    if (!node_view_open(NULL, &view))
        return 1;
    return show_services(&view, as_json ? &j : NULL, NULL);
}

struct obstacles {
    const struct control_nodes *nodes;
    char (*texts)[OBSTACLE_BYTES]; /* by row */
};

static err_t read_obstacle(struct control *c, uint32_t row, void *context)
{
    const struct obstacles *o = context;
    struct registration registration;
    uint64_t fence;
    if (o->nodes->rows[row].state == CLUSTER_NODE_REMOVED)
        return E_OK;
    const err_t err =
        registration_read(c->cluster, shoal_in_ms(OBSTACLES_MS), o->nodes->rows[row].node, &fence, &registration);
    memcpy(o->texts[row], registration.obstacle, OBSTACLE_BYTES);
    return err;
}

/* In a large cluster, one warning names all nodes that have the same obstacle. It clears their texts. */
static void warn_of_obstacle(const struct obstacles *o, uint32_t first)
{
    char text[CONTROL_TEXT_BYTES];
    struct node_set nodes = {0};
    node_set_add(&nodes, o->nodes->rows[first].node);
    for (uint32_t row = first + 1; control_nodes_are_many(o->nodes->count) && row < o->nodes->count; row++) {
        if (strcmp(o->texts[row], o->texts[first]) == 0) {
            node_set_add(&nodes, o->nodes->rows[row].node);
            o->texts[row][0] = 0;
        }
    }
    printf("WARNING     %s cannot start %s\n", control_nodes_text(&nodes, text), o->texts[first]);
}

/* The nodes of the cluster that cannot start tasks: as warnings, or with `j` as an array. */
static void show_obstacles(const struct node_view *view, struct json *j)
{
    struct obstacles o = {.nodes = view->cluster.quorum ? cluster_nodes_now() : &(struct control_nodes){0}};
    o.texts = calloc(o.nodes->count + 1, sizeof *o.texts);
    if (!o.texts)
        exit(fail("out of memory"));
    (void)control_ask_each(control(), o.nodes->count, read_obstacle, &o);
    if (j)
        json_array(j, "cannot_start");
    for (uint32_t row = 0; row < o.nodes->count; row++) {
        if (o.texts[row][0] && j) {
            json_object(j, NULL);
            json_uint(j, "node", o.nodes->rows[row].node);
            json_string(j, "detail", o.texts[row]);
            json_end(j);
        } else if (o.texts[row][0]) {
            warn_of_obstacle(&o, row);
        }
    }
    if (j)
        json_end(j);
    free(o.texts);
}

static int show_json(const struct node_view *view)
{
    struct json j = {.out = stdout};
    json_object(&j, NULL);
    JSON_FIELD(&j, "version", view->system.version);
    json_uint(&j, "uptime_ms", view->uptime_ns / 1000000);
    json_uint(&j, "cpus", view->system.cpus);
    json_uint(&j, "unused_cpus", view->system.cpus_failed);
    json_uint(&j, "memory_bytes", view->system.usable_bytes);
    json_uint(&j, "unused_memory_bytes", unused_bytes(view));
    json_uint(&j, "free_bytes", view->system.free_bytes);
    json_bool(&j, "dma_protected", view->system.dma_protected);
    json_bool(&j, "entropy", view->system.has_entropy);
    protection_show(view, &j);
    encryption_show(view, &j);
    if (view->has_cluster)
        control_status_json(&j, "cluster", &view->cluster);
    show_obstacles(view, &j);
    int status = show_services(view, &j, "services");
    json_end(&j);
    return status;
}

int status_run(int argc, char **argv)
{
    struct node_view view;
    bool as_json = false;
    const struct cli_option status_options[] = {CLI_FLAG("json", 0, &as_json), CLI_END};
    if (!parse_words(argv + 1, status_options, 0, 0, 1))
        return usage();
    if (!node_view_open(parsed.operands[0], &view))
        return 1;
    if (as_json)
        return show_json(&view);
    show_machine(&view);
    show_cluster(&view);
    encryption_show(&view, NULL);
    warn_of_unused_hardware(&view);
    const char *warning = control_storage_warning();
    if (warning)
        printf("WARNING     %s\n", warning);
    show_obstacles(&view, NULL);
    return show_services(&view, NULL, NULL);
}
