/* Plans rosters for more nodes than a roster can have, without running them. */
#include "quorum/survey.h"
#include "sim.h"

#define NODES      1000u
#define DISKS      2u
#define RACK_NODES 40u
#define DISK_BYTES (1ull << 40)

static struct surveyed rows[NODES * DISKS];
static const struct array survey = {rows, sizeof rows, sizeof rows};
static bool overdue[FS_MEMBERS_MAX];

static void set_up(uint32_t node, bool is_up, uint64_t free_bytes)
{
    for (uint32_t i = (node - 1) * DISKS; i < node * DISKS; i++) {
        rows[i] = (struct surveyed){.node = {.node = node, .up = is_up}, .has_siblings = is_up};
        if (!is_up)
            continue;
        rows[i].report = (struct report){.store = 1 + i,
                                         .flags = REPORT_MOUNTED,
                                         .row = {.node = node, .total_bytes = DISK_BYTES, .free_bytes = free_bytes}};
        snprintf(rows[i].report.row.domain, sizeof rows[i].report.row.domain, "rack%u", (node - 1) / RACK_NODES);
    }
}

static const struct roster *plan(const struct roster *roster)
{
    static struct roster planned;
    if (!plan_next_roster(roster, &survey, overdue, &planned))
        return roster;
    const struct roster *next = roster_decode(buffer_slice(roster_encode(&planned)));
    EXPECT(next && members_hosts(&next->target) == ROSTER_HOSTS_MAX && next->target.count == ROSTER_HOSTS_MAX * DISKS);
    return next;
}

static void set_overdue(const struct roster *roster, uint32_t node)
{
    for (uint32_t i = 0; i < roster->current.count; i++)
        overdue[i] = roster->current.at[i].node == node;
}

static uint32_t count_newcomers(const struct roster *roster)
{
    const struct node_set hosts = roster_hosts(roster);
    return node_set_count(&hosts) - ROSTER_HOSTS_MAX;
}

void scenario_full_roster(void)
{
    static const struct roster blank = {.volume = 1, .in_memory = true};
    for (uint32_t node = 2; node <= NODES; node++)
        set_up(node, true, DISK_BYTES / 4 * 3);
    set_up(1, false, 0);
    const struct roster *roster = plan(&blank);
    EXPECT(roster->current.domains == NODES / RACK_NODES);

    set_up(1, true, DISK_BYTES);
    EXPECT(plan(roster) == roster); /* a lower number takes nobody's place */
    const uint32_t member = roster->current.at[below(roster->current.count)].node;
    set_up(member, false, 0);
    EXPECT(plan(roster) == roster);

    set_overdue(roster, member);
    const struct roster *moving = plan(roster);
    EXPECT(!members_on_node(&moving->target, member) && count_newcomers(moving) == 1 && plan(moving) == moving);
    set_up(member, true, DISK_BYTES / 4 * 3);
    set_overdue(roster, 0);
    EXPECT(!roster_changing(plan(moving)));

    for (uint32_t node = 1; node <= NODES; node++)
        set_up(node, true, 0);
    rows[(member - 1) * DISKS].node.drained = rows[member * DISKS - 1].node.drained = true;
    EXPECT(plan(roster) == roster && !roster_changing(plan(moving))); /* there is no room for its data */
}
