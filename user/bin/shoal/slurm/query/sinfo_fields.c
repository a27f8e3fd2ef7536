/* The fields of sinfo, and the states of nodes. */
#include "fields.h"
#include "slurm/change/planning.h"

#include <jobs/nodes.h>

const struct slurm_node_state *slurm_node_state(const struct job_node_row *node)
{
    enum { DOWN, DRAINING, DRAINED, IDLE, MIXED, ALLOCATED, MAINTENANCE };
    static const struct slurm_node_state states[] = {{"down*", "down*", "DOWN+NOT_RESPONDING"},
                                                     {"drng", "draining", "MIXED+DRAIN"},
                                                     {"drain", "drained", "IDLE+DRAIN"},
                                                     {"idle", "idle", "IDLE"},
                                                     {"mix", "mixed", "MIXED"},
                                                     {"alloc", "allocated", "ALLOCATED"},
                                                     {"maint", "maint", "IDLE+MAINTENANCE+RESERVED"}};
    if (!node->up || !node->millicores)
        return &states[DOWN];
    if (node->drained)
        return &states[node->tasks ? DRAINING : DRAINED];
    if (!node->tasks)
        return &states[slurm_is_in_maintenance(node->node) ? MAINTENANCE : IDLE];
    return &states[node->millicores_reserved < node->millicores ? MIXED : ALLOCATED];
}

const char *slurm_node_features(const struct job_node_row *node)
{
    char *list = (char *)brief_text("%.*s", (int)strlen(node->labels) - (node->labels[0] != 0), node->labels);
    for (char *blank = strchr(list, ' '); blank; blank = strchr(blank, ' '))
        *blank = ',';
    return list[0] ? list : "(null)";
}

const char *slurm_set_list(const struct node_set *set)
{
    uint32_t nodes[CLUSTER_NODES_MAX], count = 0;
    EACH_NODE_OF (node, set)
        if (slurm_node(node)->node)
            nodes[count++] = node;
    return slurm_node_list(nodes, count);
}

enum { RESERVED_MEMORY = 1, WHOLE_STATE }; /* in place of a letter */

const struct slurm_field sinfo_fields[] = {
    {'a', "Available", "AVAIL", NULL},
    {'A', "NodeAI", "NODES(A/I)", NULL},
    {'b', "features_act", "ACTIVE_FEATURES", NULL},
    {'B', "MaxCPUsPerNode", "MAX_CPUS_PER_NODE", "UNLIMITED"},
    {'c', "CPUs", "CPUS", NULL},
    {'C', "CPUsState", "CPUS(A/I/O/T)", NULL},
    {'d', "Disk", "TMP_DISK", "0"},
    {'D', "Nodes", "NODES", NULL},
    {'e', "FreeMem", "FREE_MEM", NULL},
    {'E', "Reason", "REASON", NULL},
    {'f', "Features", "AVAIL_FEATURES", NULL},
    {'F', "NodeAIOT", "NODES(A/I/O/T)", NULL},
    {'g', "Groups", "GROUPS", NULL},
    {'G', "Gres", "GRES", "(null)"},
    {'h', "OverSubscribe", "OVERSUBSCRIBE", "NO"},
    {'H', "TimeStamp", "TIMESTAMP", "Unknown"},
    {'I', "PriorityJobFactor", "PRIO_JOB_FACTOR", "1"},
    {'l', "Time", "TIMELIMIT", NULL},
    {'L', "DefaultTime", "DEFAULTTIME", NULL},
    {'m', "Memory", "MEMORY", NULL},
    {'M', "PreemptMode", "PREEMPT_MODE", "REQUEUE"},
    {'n', "NodeHost", "HOSTNAMES", NULL},
    {'N', "NodeList", "NODELIST", NULL},
    {'o', "NodeAddr", "NODE_ADDR", NULL},
    {'O', "CPUsLoad", "CPU_LOAD", NULL},
    {'p', "PriorityTier", "PRIO_TIER", "1"},
    {'P', "Partition", "PARTITION", NULL},
    {'r', "Root", "ROOT", "no"},
    {'R', "PartitionName", "PARTITION", NULL},
    {'s', "Size", "JOB_SIZE", "1-infinite"},
    {'S', "AllocNodes", "ALLOCNODES", "all"},
    {'t', "StateCompact", "STATE", NULL},
    {'T', "StateLong", "STATE", NULL},
    {'u', "User", "USER", "Unknown"},
    {'U', "UserLong", "USER", "Unknown"},
    {'v', "Version", "VERSION", SLURM_RELEASE},
    {'V', "Cluster", "CLUSTER", NULL},
    {'w', "Weight", "WEIGHT", "1"},
    {'X', "Sockets", "SOCKETS", "1"},
    {'Y', "Cores", "CORES", NULL},
    {'z', "SocketCoreThread", "S:C:T", NULL},
    {'Z', "Threads", "THREADS", "1"},
    {RESERVED_MEMORY, "AllocMem", "ALLOCMEM", NULL},
    {WHOLE_STATE, "StateComplete", "STATECOMPLETE", NULL},
    {0, "Comment", "COMMENT", "(null)"},
    {0, "Extra", "EXTRA", "(null)"},
    {0, "GresUsed", "GRES_USED", "(null)"},
    {0, "Port", "PORT", "0"},
    {0, "Priority", "PRIO_TIER", "1"},
    {0},
};

static const char *sum_of(char letter, const struct node_set *set)
{
    enum { ALLOCATED, IDLE, OTHER };
    uint32_t nodes[3] = {0}, cpus[3] = {0};
    EACH_NODE_OF (number, set) {
        const struct job_node_row *node = slurm_node(number);
        const uint32_t all = node->millicores / 1000, reserved = (node->millicores_reserved + 999) / 1000;
        const uint32_t used = reserved < all ? reserved : all;
        const int rest = !node->up || node->drained || slurm_is_in_maintenance(node->node) ? OTHER : IDLE;
        nodes[node->up && node->tasks ? ALLOCATED : rest]++;
        cpus[ALLOCATED] += used;
        cpus[rest] += all - used;
    }
    const uint32_t *counts = letter == 'C' ? cpus : nodes, total = counts[ALLOCATED] + counts[IDLE] + counts[OTHER];
    if (letter == 'N' || letter == 'D') {
        if (letter == 'N')
            return slurm_set_list(set);
        return brief_text("%u", total);
    }
    if (letter == 'A')
        return brief_text("%u/%u", counts[ALLOCATED], counts[IDLE]);
    return brief_text("%u/%u/%u/%u", counts[ALLOCATED], counts[IDLE], counts[OTHER], total);
}

static const char *mib_text(uint64_t bytes)
{
    return brief_text("%llu", (unsigned long long)(bytes >> 20));
}

const char *slurm_node_load(const struct job_node_row *node)
{
    static struct member_view members;
    if (!members.highest)
        (void)member_view_read(control()->cluster, &members);
    const struct cluster_node *member = member_view_get(&members, node->node);
    const uint32_t percent = member->busy_percent * member->cpus;
    return node->up && member->node ? brief_text("%u.%02u", percent / 100, percent % 100) : "N/A";
}

static const char *value_of(char letter, const struct slurm_partition *partition, const struct job_node_row *node)
{
    switch (letter) {
    case 'a':
        return partition->state == JOB_PARTITION_INACTIVE ? "inact" : control_partition_state_text(partition->state);
    case 'b':
    case 'f':
        return slurm_node_features(node);
    case 'c':
    case 'Y':
        return brief_text("%u", node->millicores / 1000);
    case 'z':
        return brief_text("1:%u:1", node->millicores / 1000);
    case 'e':
        return mib_text(node->memory_bytes > node->memory_reserved ? node->memory_bytes - node->memory_reserved : 0);
    case 'E':
        if (!node->up)
            return "Not responding";
        return node->drained ? "drained" : "none";
    case 'g': {
        const char *groups = slurm_partition_groups(partition);
        return groups ? groups : "all";
    }
    case 'l':
        return partition->max_ms ? slurm_duration(partition->max_ms / 1000, false) : "infinite";
    case 'L':
        return partition->default_ms ? slurm_duration(partition->default_ms / 1000, false) : "n/a";
    case 'm':
        return mib_text(node->memory_bytes);
    case 'O':
        return slurm_node_load(node);
    case WHOLE_STATE:
        return strlwr((char *)brief_text("%s", slurm_node_state(node)->of_scontrol));
    case RESERVED_MEMORY:
        return mib_text(node->memory_reserved);
    case 'P':
    case 'R':
        return brief_text("%s%s", partition->name, letter == 'P' && partition->is_default ? "*" : "");
    case 't':
        return slurm_node_state(node)->compact;
    case 'T':
        return slurm_node_state(node)->full;
    case 'V':
        return slurm_cluster_name();
    default:
        return node->name;
    }
}

const char *sinfo_value(int position, const void *item)
{
    const struct slurm_field *field = &sinfo_fields[position];
    const struct sinfo_line *line = item;
    if (!line)
        return field->heading;
    if (field->constant)
        return field->constant;
    if (strchr(SINFO_SUMS, field->letter))
        return sum_of(field->letter, &line->nodes);
    return value_of(field->letter, line->partition, slurm_node(node_set_next(&line->nodes, 0)));
}
