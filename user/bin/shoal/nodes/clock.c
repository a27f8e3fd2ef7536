/* clock: where each node's time comes from, and how far it is from this node's. */
#include "../shoal.h"
#include "summary.h"

#include <control/node.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>

#define TRIES 16u

struct reading {
    const struct cluster_node *node;
    bool is_own, answers;
    struct control_clock clock;
    int64_t ahead_ns;
};

static void source_text(const struct control_clock *c, char text[32])
{
    if (c->source == CLOCK_SOURCE_NTP)
        snprintf(text, 32, "ntp %s", address_text(__builtin_bswap32(c->reference)));
    else if (c->source == CLOCK_SOURCE_NODE)
        snprintf(text, 32, "node %u", c->reference);
    else
        snprintf(text, 32, "%s", control_clock_source_text(c->source));
}

static err_t take_reading(struct control *c, uint32_t index, void *readings)
{
    struct reading *r = (struct reading *)readings + index;
    r->answers = !control_clock_read(c->cluster, r->is_own ? 0 : r->node->node, TRIES, &r->clock);
    if (r->is_own)
        r->clock.uncertainty_ns = 0;
    else if (r->answers)
        r->ahead_ns = (int64_t)(r->clock.time_ns + (shoal_now_ns() - r->clock.at_ns) - os_clock(CLOCK_ID_REALTIME_NS));
    return E_OK;
}

static void show(struct json *j, const struct reading *r)
{
    const struct control_clock *c = &r->clock;
    char source[32];
    if (!r->answers && !j)
        printf("%4u  %-14.32s no answer\n", r->node->node, r->node->name);
    if (!r->answers)
        return;
    const bool follows = c->source == CLOCK_SOURCE_NTP || c->source == CLOCK_SOURCE_NODE;
    source_text(c, source);
    if (!j) {
        printf("%4u%c %-14.32s %-20s %+12.3f ms %8.3f ms  %s\n", r->node->node, r->is_own ? '*' : ' ', r->node->name,
               source, (double)r->ahead_ns / 1e6, (double)c->uncertainty_ns / 1e6,
               follows ? duration_text(c->age_ns) : "-");
        return;
    }
    json_object(j, NULL);
    json_uint(j, "node", r->node->node);
    json_string(j, "source", source);
    json_int(j, "ahead_ns", r->ahead_ns);
    json_uint(j, "uncertainty_ns", c->uncertainty_ns);
    json_uint(j, "age_ms", follows ? c->age_ns / 1000000 : 0);
    json_end(j);
}

static void show_all(struct json *j, const struct reading *readings, uint32_t count)
{
    if (j)
        json_array(j, NULL);
    else
        printf("%4s  %-14s %-20s %15s %11s  %s\n", "NODE", "NAME", "SOURCE", "AHEAD", "ERROR", "LAST READING");
    for (uint32_t i = 0; i < count; i++)
        show(j, &readings[i]);
    if (j)
        json_end(j);
}

static const char *difference_text(int64_t ahead_ns)
{
    static const char *const bounds[] = {"under 10 ms", "under 100 ms", "under 1 s", "1 s or more"};
    size_t i = 0;
    for (int64_t tens_ms = ahead_ns / 10000000; tens_ms && i + 1 < sizeof bounds / sizeof bounds[0]; tens_ms /= 10)
        i++;
    return bounds[i];
}

static void show_groups(const struct reading *readings, uint32_t count)
{
    struct summary summary = {0};
    for (const struct reading *r = readings; r < readings + count; r++) {
        char source[32] = "no answer";
        if (r->answers)
            source_text(&r->clock, source);
        summary_add(&summary, r->node->node, "", "%-20s %s", source, r->answers ? difference_text(r->ahead_ns) : "-");
    }
    summary_print(&summary, "SOURCE               DIFFERENCE");
}

int clock_run(int argc, char **argv)
{
    static const struct cluster_node alone = {.name = "(this machine)"};
    struct cluster_status status;
    struct listing_format format;
    uint32_t count = 0;
    if (!listing_format_parse(argv + 1, &format))
        return usage();
    if (!cluster_status_read(&status))
        return fail("the cluster service does not answer");
    const struct control_nodes *nodes = cluster_nodes_now();
    struct reading *readings = calloc(nodes->count + 1, sizeof *readings);
    if (!readings)
        return fail("out of memory");
    if (!nodes->count)
        readings[count++] = (struct reading){.node = &alone, .is_own = true};
    for (const struct cluster_node *n = nodes->rows; n < nodes->rows + nodes->count; n++)
        if (n->state != CLUSTER_NODE_REMOVED)
            readings[count++] = (struct reading){.node = n, .is_own = n->node == status.node};
    (void)control_ask_each(control(), count, take_reading, readings);
    if (summary_is_wanted(&format, nodes->count))
        show_groups(readings, count);
    else
        show_all(format.as_json ? &(struct json){.out = stdout} : NULL, readings, count);
    free(readings);
    return 0;
}
