/* Upgrades the nodes that are not essential (rollout.h), many at a time.
 *
 * A round fills the batch with newly drained nodes, reboots those of the batch that have no tasks, and returns them to
 * service. A node with a long task stays in the batch for later rounds, so it holds up only its own place. The batch
 * begins with one node and at most doubles in a round, so an image that does not boot costs few nodes.
 *
 * A service's task that cannot move is evicted. The last tasks of a service with several are evicted only while no
 * other node of the batch has had an eviction, as in an upgrade of one node at a time. */
#include "../shoal.h"
#include "rollout.h"
#include "versions.h"

#include <base/assert.h>
#include <base/compare.h>
#include <control/jobs.h>
#include <control/running_nodes.h>
#include <idl/cluster.h>
#include <stdio.h>
#include <stdlib.h>

#define NEWS_MS   1000u /* for the scheduler's node to learn of a drain */
#define GATHER_MS 5000u /* for which idle nodes wait for the rest of the batch */

struct batch {
    struct rollout *rollout;
    struct node_set nodes;   /* drained, and not yet back in service */
    struct node_set evicted; /* of those */
    struct {
        uint32_t role;
        uint64_t boot_id[2];
    } before[CLUSTER_NODES_MAX + 1]; /* by number */
};

static void say(const struct node_set *nodes, const char *what)
{
    char text[CONTROL_TEXT_BYTES];
    if (!node_set_is_empty(nodes))
        printf("%s: %s\n", control_nodes_text(nodes, text), what);
    fflush(stdout);
}

static bool can_reboot(const struct rollout *r, uint32_t node)
{
    const struct cluster_node *n = control_nodes_find(r->survey.nodes, node);
    return n && n->state == CLUSTER_NODE_UP && survey_is_member(&r->survey, node) &&
           (r->force || survey_is_ready(&r->survey, node));
}

static void skip(struct rollout *r, uint32_t node)
{
    const struct cluster_version *row = control_versions_find(&r->survey.versions, node);
    node_set_remove(&r->pending, node);
    if (!row || row->role != CLUSTER_MEMBERS_REMOVE)
        node_set_add(&r->skipped, node);
}

static int release(struct batch *b, uint32_t node)
{
    node_set_remove(&b->nodes, node);
    node_set_remove(&b->evicted, node);
    return rollout_restore_role(node, b->before[node].role);
}

/* ---- filling ---- */

/* Neighbours tend to share a rack, a partition or a label, so the choice is spread over the numbers. */
static struct node_set spread(const struct node_set *candidates, uint32_t wanted)
{
    const uint32_t count = node_set_count(candidates);
    struct node_set chosen = {0};
    uint32_t position = 0;
    EACH_NODE_OF (node, candidates)
        if (position++ * wanted % count < wanted)
            node_set_add(&chosen, node);
    return chosen;
}

static int fill(struct batch *b)
{
    struct rollout *r = b->rollout;
    const struct node_set essential = rollout_essential(r);
    struct node_set candidates = r->pending;
    node_set_subtract(&candidates, &essential);
    node_set_subtract(&candidates, &b->nodes);
    EACH_NODE_OF (node, &candidates) {
        if (can_reboot(r, node))
            continue;
        node_set_remove(&candidates, node);
        skip(r, node);
    }
    struct node_set waiting = r->pending;
    node_set_subtract(&waiting, &b->nodes);
    const struct node_set first = rollout_first_of(r, &waiting);
    node_set_intersect(&candidates, &first);
    const uint32_t size = (uint32_t)smaller(r->batch, r->done + 1);
    ASSERT(node_set_count(&b->nodes) <= size && node_set_includes(&r->pending, &b->nodes));
    const struct node_set chosen = spread(&candidates, size - node_set_count(&b->nodes));
    say(&chosen, "draining");
    EACH_NODE_OF (node, &chosen) {
        b->before[node].role = control_versions_find(&r->survey.versions, node)->role;
        node_set_add(&b->nodes, node);
        if (rollout_drain(node))
            return 1;
    }
    return 0;
}

/* ---- tasks ---- */

struct last_tasks {
    const struct batch *batch;
    struct control_running_nodes running;
    struct node_set nodes;
};

static void note_last_task(const struct job_row *job, void *context)
{
    struct last_tasks *last = context;
    if (job->restart != JOB_RESTART_ALWAYS || job->count == 1)
        return;
    struct node_set nodes = control_running_nodes(control(), &last->running, job);
    node_set_subtract(&nodes, &last->batch->evicted);
    if (node_set_includes(&last->batch->nodes, &nodes))
        node_set_add(&last->nodes, node_set_next(&nodes, 0));
}

/* One node for each service that runs only in the batch. All of its nodes, if the scheduler does not tell. */
static struct node_set find_last_tasks(const struct batch *b)
{
    struct last_tasks last = {.batch = b};
    return control_jobs_each(control(), note_last_task, &last) || last.running.err ? b->nodes : last.nodes;
}

static void evict(struct batch *b, const struct node_set *busy, const struct node_set *last_tasks)
{
    EACH_NODE_OF (node, busy)
        if (!node_set_has(last_tasks, node))
            node_set_add(&b->evicted, node);
    if (node_set_is_empty(&b->evicted))
        node_set_add(&b->evicted, node_set_next(busy, 0));
    EACH_NODE_OF (node, busy)
        if (node_set_has(&b->evicted, node))
            (void)control_node_evict(control(), node);
}

/* Returns the number of tasks on the busy nodes. */
static uint32_t sort_by_tasks(const struct batch *b, const struct control_job_nodes *rows, bool is_informed,
                              struct node_set *idle_out, struct node_set *busy_out)
{
    uint32_t tasks = 0;
    *idle_out = *busy_out = (struct node_set){0};
    EACH_NODE_OF (node, &b->nodes) {
        const struct job_node_row *row = control_job_node(rows, node);
        tasks += row->tasks;
        if (row->tasks)
            node_set_add(busy_out, node);
        else if (row->drained || is_informed)
            node_set_add(idle_out, node);
    }
    return tasks;
}

/* Waits until all nodes of the batch are idle, or some are and the others take longer. */
static int await_idle(struct batch *b, struct node_set *idle_out)
{
    static struct control_job_nodes rows; /* each poll reuses them */
    const uint64_t informed_at = shoal_in_ms(NEWS_MS), gathered_at = shoal_in_ms(GATHER_MS);
    struct node_set busy;
    *idle_out = b->nodes;
    if (b->rollout->force)
        return 0;
    const struct node_set last_tasks = find_last_tasks(b);
    for (uint32_t shown = 0;; rollout_keep_waiting(DEADLINE_NEVER)) {
        char text[CONTROL_TEXT_BYTES];
        const err_t err = control_job_nodes(control(), JOB_INTENT_QUERY, &rows);
        if (err == E_NOT_FOUND) { /* the cluster has never had a job */
            *idle_out = b->nodes;
            break;
        }
        if (err)
            return fail("%s", control()->error);
        const uint32_t tasks = sort_by_tasks(b, &rows, shoal_now_ns() >= informed_at, idle_out, &busy);
        evict(b, &busy, &last_tasks);
        const bool is_late = shoal_now_ns() >= gathered_at;
        if (node_set_includes(idle_out, &b->nodes) || (is_late && !node_set_is_empty(idle_out)))
            break;
        if (is_late && tasks != shown) {
            fail("waiting for %u task%s on %s%s", tasks, tasks == 1 ? "" : "s", control_nodes_text(&busy, text),
                 shown ? "" : "; see `placements`");
            shown = tasks;
        }
    }
    return 0;
}

/* ---- reboots ---- */

/* A node that has become essential stays pending, and one that was lost meanwhile is skipped. Both leave `idle`. */
static int reboot_idle(struct batch *b, struct node_set *idle)
{
    struct rollout *r = b->rollout;
    const struct node_set essential = rollout_essential(r);
    struct node_set left_out = {0};
    EACH_NODE_OF (node, idle) {
        if (node_set_has(&essential, node)) {
            node_set_add(&left_out, node);
            continue;
        }
        const struct cluster_node *n = control_nodes_find(r->survey.nodes, node);
        memcpy(b->before[node].boot_id, n->boot_id, sizeof n->boot_id);
        err_t err = E_NOT_DELIVERED;
        if (can_reboot(r, node))
            err = cluster_reboot(shoal_cluster(), SHOAL_NEVER, node);
        if (err == E_NOT_DELIVERED) {
            node_set_add(&left_out, node);
            skip(r, node);
        } else if (err) {
            return fail("node %u: cannot reboot it: %s", node, words_for(err));
        }
    }
    node_set_subtract(idle, &left_out);
    say(idle, "rebooting");
    EACH_NODE_OF (node, &left_out)
        if (release(b, node))
            return 1;
    return 0;
}

static struct node_set find_rejoined(const struct batch *b, const struct node_set *rebooted)
{
    const struct survey *s = &b->rollout->survey;
    struct node_set back = {0};
    EACH_NODE_OF (node, rebooted) {
        const struct cluster_node *n = control_nodes_find(s->nodes, node);
        if (n && memcmp(n->boot_id, b->before[node].boot_id, sizeof n->boot_id) != 0 && survey_is_ready(s, node))
            node_set_add(&back, node);
    }
    return back;
}

static void tell_versions(const struct survey *s, struct node_set nodes)
{
    while (!node_set_is_empty(&nodes)) {
        const struct cluster_version *first = control_versions_find(&s->versions, node_set_next(&nodes, 0));
        struct node_set same = versions_with_image(&s->versions, first);
        char words[sizeof "runs " + CONTROL_VERSION_BYTES];
        node_set_intersect(&same, &nodes);
        snprintf(words, sizeof words, "runs %s", version_text(first));
        say(&same, words);
        node_set_subtract(&nodes, &same);
    }
}

/* The nodes that are back return to service also if others are missing. */
static int await_rejoin(struct batch *b, struct node_set rebooted)
{
    struct rollout *r = b->rollout;
    const uint64_t deadline = shoal_in_ms(r->wait_s * 1000);
    char text[CONTROL_TEXT_BYTES];
    struct node_set back = {0};
    while (!node_set_includes(&back, &rebooted) && rollout_keep_waiting(deadline)) {
        survey_take(&r->survey);
        back = find_rejoined(b, &rebooted);
    }
    EACH_NODE_OF (node, &back) {
        node_set_remove(&r->pending, node);
        r->done++;
        if (release(b, node))
            return 1;
    }
    tell_versions(&r->survey, back);
    node_set_subtract(&rebooted, &back);
    if (node_set_is_empty(&rebooted))
        return 0;
    return fail("%s did not rejoin within %llu s; check %s", control_nodes_text(&rebooted, text),
                (unsigned long long)r->wait_s, node_set_count(&rebooted) == 1 ? "its console" : "their consoles");
}

static int run_rounds(struct batch *b)
{
    struct rollout *r = b->rollout;
    while (!node_set_is_empty(&r->pending)) {
        struct node_set idle;
        survey_take(&r->survey);
        if (fill(b))
            return 1;
        if (node_set_is_empty(&b->nodes))
            break;
        if (await_idle(b, &idle) || rollout_await_redundancy(r, node_set_next(&idle, 0)) || reboot_idle(b, &idle) ||
            await_rejoin(b, idle))
            return 1;
        printf("%u of %u nodes are upgraded\n", r->done, r->total);
    }
    return 0;
}

int rollout_batches(struct rollout *r)
{
    struct batch *b = calloc(1, sizeof *b);
    if (!b)
        return fail("out of memory");
    b->rollout = r;
    const int status = run_rounds(b);
    free(b);
    return status;
}
