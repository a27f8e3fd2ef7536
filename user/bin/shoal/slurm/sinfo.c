/* sinfo, and the states of nodes. Nodes of a partition share a line if all their shown values are equal, sums apart. */
#include "slurm.h"

#define DEFAULT_FORMAT   "%9P %.5a %.10l %.6D %.6t %N"
#define LONG_FORMAT      "%9P %.5a %.10l %.10s %.4r %.8h %.10g %.6D %.11T %N"
#define SUMMARY_FORMAT   "%9P %.5a %.10l %.16F %N"
#define NODE_FORMAT      "%14N %.6D %.9P %6t"
#define LONG_NODE_FORMAT "%14N %.6D %.9P %.11T %.4c %.8z %.6m %.8d %.6w %.8f %20E"
#define REASON_FORMAT    "%20E %N"

const struct slurm_node_state *slurm_node_state(const struct job_node_row *node)
{
    enum { DOWN, DRAINING, DRAINED, IDLE, MIXED, ALLOCATED };
    static const struct slurm_node_state states[] = {{"down*", "down*", "DOWN+NOT_RESPONDING"},
                                                     {"drng", "draining", "MIXED+DRAIN"},
                                                     {"drain", "drained", "IDLE+DRAIN"},
                                                     {"idle", "idle", "IDLE"},
                                                     {"mix", "mixed", "MIXED"},
                                                     {"alloc", "allocated", "ALLOCATED"}};
    if (!node->up || !node->millicores)
        return &states[DOWN];
    if (node->drained)
        return &states[node->tasks ? DRAINING : DRAINED];
    if (!node->tasks)
        return &states[IDLE];
    return &states[node->millicores_reserved < node->millicores ? MIXED : ALLOCATED];
}

const char *slurm_node_features(const struct job_node_row *node)
{
    char *list = (char *)brief_text("%.*s", (int)strlen(node->labels) - (node->labels[0] != 0), node->labels);
    for (char *blank = list; (blank = strchr(blank, ' '));)
        *blank = ',';
    return list[0] ? list : "(null)";
}

const char *slurm_mask_list(uint64_t mask)
{
    uint32_t nodes[NODES_MAX], count = 0;
    for (uint32_t i = 0; i < NODES_MAX; i++)
        if (mask >> i & 1 && slurm_nodes()[i].node)
            nodes[count++] = i + 1;
    return slurm_node_list(nodes, count);
}

static const struct slurm_field fields[] = {
    {'a', "Available", "AVAIL"},
    {'A', "NodeAI", "NODES(A/I)"},
    {'b', "features_act", "ACTIVE_FEATURES"},
    {'c', "CPUs", "CPUS"},
    {'C', "CPUsState", "CPUS(A/I/O/T)"},
    {'d', "Disk", "TMP_DISK"},
    {'D', "Nodes", "NODES"},
    {'e', "FreeMem", "FREE_MEM"},
    {'E', "Reason", "REASON"},
    {'f', "Features", "AVAIL_FEATURES"},
    {'F', "NodeAIOT", "NODES(A/I/O/T)"},
    {'g', "Groups", "GROUPS"},
    {'G', "Gres", "GRES"},
    {'h', "OverSubscribe", "OVERSUBSCRIBE"},
    {'l', "Time", "TIMELIMIT"},
    {'L', "DefaultTime", "DEFAULTTIME"},
    {'m', "Memory", "MEMORY"},
    {'n', "NodeHost", "HOSTNAMES"},
    {'N', "NodeList", "NODELIST"},
    {'o', "NodeAddr", "NODE_ADDR"},
    {'P', "Partition", "PARTITION"},
    {'r', "Root", "ROOT"},
    {'R', "PartitionName", "PARTITION"},
    {'s', "Size", "JOB_SIZE"},
    {'t', "StateCompact", "STATE"},
    {'T', "StateLong", "STATE"},
    {'V', "Cluster", "CLUSTER"},
    {'w', "Weight", "WEIGHT"},
    {'X', "Sockets", "SOCKETS"},
    {'Y', "Cores", "CORES"},
    {'z', "SocketCoreThread", "S:C:T"},
    {'Z', "Threads", "THREADS"},
    {'\1', "AllocMem", "ALLOCMEM"},
    {'\2', "GresUsed", "GRES_USED"},
    {0, NULL, NULL},
};

#define SUMS         "ACDFN"
#define OF_PARTITION "aghlLPrRs"

static const char *sum_of(char letter, uint64_t mask)
{
    enum { ALLOCATED, IDLE, OTHER };
    uint32_t nodes[3] = {0}, cpus[3] = {0};
    for (uint64_t left = mask; left; left &= left - 1) {
        const struct job_node_row *node = &slurm_nodes()[__builtin_ctzll(left)];
        const uint32_t all = node->millicores / 1000, reserved = (node->millicores_reserved + 999) / 1000;
        const uint32_t used = reserved < all ? reserved : all;
        const int rest = !node->up || node->drained ? OTHER : IDLE;
        nodes[node->up && node->tasks ? ALLOCATED : rest]++;
        cpus[ALLOCATED] += used;
        cpus[rest] += all - used;
    }
    const uint32_t *counts = letter == 'C' ? cpus : nodes, total = counts[ALLOCATED] + counts[IDLE] + counts[OTHER];
    if (letter == 'N' || letter == 'D')
        return letter == 'N' ? slurm_mask_list(mask) : brief_text("%u", total);
    if (letter == 'A')
        return brief_text("%u/%u", counts[ALLOCATED], counts[IDLE]);
    return brief_text("%u/%u/%u/%u", counts[ALLOCATED], counts[IDLE], counts[OTHER], total);
}

static const char *mib_text(uint64_t bytes)
{
    return brief_text("%llu", (unsigned long long)(bytes >> 20));
}

static const char *value_of(char letter, const struct slurm_partition *partition, const struct job_node_row *node)
{
    static const char *const constants[][2] = {{"a", "up"}, {"d", "0"},  {"g", "all"},        {"G\2", "(null)"},
                                               {"h", "NO"}, {"r", "no"}, {"s", "1-infinite"}, {"wXZ", "1"}};
    for (size_t i = 0; i < sizeof constants / sizeof *constants; i++)
        if (strchr(constants[i][0], letter))
            return constants[i][1];
    switch (letter) {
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
    case 'l':
        return partition->max_ms ? slurm_duration(partition->max_ms / 1000, false) : "infinite";
    case 'L':
        return partition->default_ms ? slurm_duration(partition->default_ms / 1000, false) : "n/a";
    case 'm':
        return mib_text(node->memory_bytes);
    case '\1':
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

static struct slurm_column *columns;

static char letter_of(const struct slurm_column *column)
{
    return column->field < 0 ? 0 : fields[column->field].letter;
}

static bool look_alike(const struct slurm_partition *partition, const struct job_node_row *a,
                       const struct job_node_row *b)
{
    for (const struct slurm_column *column = columns; column->suffix; column++)
        if (!strchr(SUMS, letter_of(column)) &&
            strcmp(value_of(letter_of(column), partition, a), value_of(letter_of(column), partition, b)) != 0)
            return false;
    return true;
}

/* `partition` NULL: the heading. */
static void print_line(const struct slurm_partition *partition, uint64_t mask)
{
    static const struct job_node_row no_node;
    const struct job_node_row *node = mask ? &slurm_nodes()[__builtin_ctzll(mask)] : &no_node;
    for (const struct slurm_column *column = columns; column->suffix; column++) {
        const char letter = letter_of(column), *value = letter ? fields[column->field].heading : "";
        if (letter && partition)
            value = strchr(SUMS, letter) ? sum_of(letter, mask) : value_of(letter, partition, node);
        column_write(stdout, column, value);
    }
    putchar('\n');
}

static void print_partition(const struct slurm_partition *partition, uint64_t nodes, bool is_by_node)
{
    while (nodes) {
        const struct job_node_row *first = &slurm_nodes()[__builtin_ctzll(nodes)];
        uint64_t group = sched_node_bit(first->node);
        for (uint32_t i = 0; i < NODES_MAX && !is_by_node; i++)
            if (nodes >> i & 1 && look_alike(partition, first, &slurm_nodes()[i]))
                group |= 1ull << i;
        print_line(partition, group);
        nodes &= ~group;
    }
}

static bool has_state(const struct job_node_row *node, const char *list)
{
    const struct slurm_node_state *state = slurm_node_state(node);
    for (char **word = split_list(list, ","); *word; word++)
        if (strncasecmp(state->compact, *word, strlen(*word)) == 0 ||
            strncasecmp(state->full, *word, strlen(*word)) == 0)
            return true;
    return false;
}

static uint64_t select_nodes(const char *names, const char *states)
{
    uint32_t named[NODES_MAX];
    uint64_t mask = names ? 0 : UINT64_MAX;
    for (uint32_t i = names ? slurm_read_nodes(names, named) : 0; i--;)
        mask |= sched_node_bit(named[i]);
    for (uint32_t i = 0; i < NODES_MAX; i++)
        if (!slurm_nodes()[i].node || (states && !has_state(&slurm_nodes()[i], states)))
            mask &= ~(1ull << i);
    return mask;
}

static bool shows_partitions(void)
{
    for (const struct slurm_column *column = columns; column->suffix; column++)
        if (letter_of(column) && strchr(OF_PARTITION, letter_of(column)))
            return true;
    return false;
}

/* The standard formats have room for the longest name. */
static void widen_names(void)
{
    for (struct slurm_column *column = columns; column->suffix; column++) {
        for (const struct slurm_partition *p = slurm_partitions(); letter_of(column) == 'P' && p->name; p++)
            if (column->width <= (int)strlen(p->name))
                column->width = (int)strlen(p->name) + 1;
        for (uint32_t i = 0; letter_of(column) == 'N' && column->width && i < NODES_MAX; i++)
            if (column->width < (int)strlen(slurm_nodes()[i].name))
                column->width = (int)strlen(slurm_nodes()[i].name);
    }
}

int sinfo_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {
        IGNORED("all", 'a', CLI_NO_VALUE),
        IGNORED("exact", 'e', CLI_NO_VALUE),
        IGNORED("hide", 0, CLI_NO_VALUE),
        IGNORED("local", 0, CLI_NO_VALUE),
        IGNORED("noconvert", 0, CLI_NO_VALUE),
        REFUSED("iterate", 'i', CLI_VALUE, "run sinfo in a loop"),
        REFUSED("json", 0, CLI_NO_VALUE, "use `job nodes --json`"),
        REFUSED("sort", 'S', CLI_VALUE, "pipe the output to sort"),
        CLI_MORE(slurm_common),
    };
    const char *format = getenv("SINFO_FORMAT"), *names = NULL, *nodes = NULL, *partitions = NULL, *states = NULL;
    bool has_no_heading = false, is_long = false, is_by_node = false, is_summary = false, lists_reasons = false;
    const struct cli_option sinfo_options[] = {
        CLI_TEXT("format", 'o', &format),
        CLI_TEXT("Format", 'O', &names),
        CLI_FLAG("list-reasons", 'R', &lists_reasons),
        CLI_FLAG("long", 'l', &is_long),
        CLI_FLAG("Node", 'N', &is_by_node),
        CLI_TEXT("nodes", 'n', &nodes),
        CLI_FLAG("noheader", 'h', &has_no_heading),
        CLI_TEXT("partition", 'p', &partitions),
        CLI_TEXT("states", 't', &states),
        CLI_FLAG("summarize", 's', &is_summary),
        CLI_MORE(accepted),
    };
    char **operands = slurm_parse(argv + 1, sinfo_options, 0, 1);
    const char *standard = is_long ? LONG_FORMAT : DEFAULT_FORMAT;
    if (operands[0])
        slurm_die("Unrecognized option: %s", operands[0]);
    if (is_by_node)
        standard = is_long ? LONG_NODE_FORMAT : NODE_FORMAT;
    if (is_summary || lists_reasons)
        standard = is_summary ? SUMMARY_FORMAT : REASON_FORMAT;
    format = names ? names : format;
    columns = columns_read(format ? format : standard, names, fields, sizeof *fields);
    if (!format)
        widen_names();
    const uint64_t selected = select_nodes(nodes, lists_reasons && !states ? "down,drain" : states);
    if (is_long && !has_no_heading)
        fputs(ctime(&(time_t){time(NULL)}), stdout);
    if (!has_no_heading)
        print_line(NULL, 0);
    uint64_t all = 0;
    for (const struct slurm_partition *partition = slurm_partitions(); partition->name; partition++) {
        if (!list_has(partitions, partition->name))
            continue;
        all |= partition->nodes & selected;
        if (shows_partitions())
            print_partition(partition, partition->nodes & selected, is_by_node);
    }
    if (!shows_partitions())
        print_partition(slurm_partitions(), all, is_by_node);
    return 0;
}
