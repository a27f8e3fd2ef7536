/* sinfo. Nodes of a partition share a line if all their shown values are equal, sums apart. */
#include "fields.h"
#include "slurm/change/planning.h"

#define DEFAULT_FORMAT   "%9P %.5a %.10l %.6D %.6t %N"
#define LONG_FORMAT      "%9P %.5a %.10l %.10s %.4r %.8h %.10g %.6D %.11T %N"
#define SUMMARY_FORMAT   "%9P %.5a %.10l %.16F %N"
#define NODE_FORMAT      "%14N %.6D %.9P %6t"
#define LONG_NODE_FORMAT "%14N %.6D %.9P %.11T %.4c %.8z %.6m %.8d %.6w %.8f %20E"
#define REASON_FORMAT    "%20E %N"
#define OF_PARTITION     "aBghIlLMpPrRsS"

static struct slurm_listing listing;
static const char *sort;

static char letter_of(const struct slurm_column *column)
{
    return column->field < 0 ? 0 : sinfo_fields[column->field].letter;
}

static const char *key_of(int field, const void *item)
{
    const struct slurm_partition *partition = ((const struct sinfo_line *)item)->partition;
    const char letter = sinfo_fields[field].letter;
    if (letter == 'P' && strchr(sort, '#'))
        return number_text((uint64_t)(partition - slurm_partitions()));
    if (letter == 'l' || letter == 'L') /* 0 is the longest */
        return number_text((letter == 'l' ? partition->max_ms : partition->default_ms) - 1);
    return sinfo_value(field, item);
}

/* Equal for nodes that share a line. The caller frees it. */
static char *looks_of(const struct sinfo_line *line)
{
    char *looks = text_of("%s", "");
    for (const struct slurm_column *column = listing.columns; column->suffix; column++) {
        if (strchr(SINFO_SUMS, letter_of(column)))
            continue;
        char *before = looks;
        looks = text_of("%s\n%s", sinfo_value(column->field, line), before);
        free(before);
    }
    return looks;
}

static struct sinfo_line line_of(const struct slurm_partition *partition, uint32_t node)
{
    struct sinfo_line line = {.partition = partition};
    node_set_add(&line.nodes, node);
    return line;
}

static void add_partition(const struct slurm_partition *partition, struct node_set nodes, bool is_by_node)
{
    char *looks[CLUSTER_NODES_MAX + 1];
    EACH_NODE_OF (node, &nodes) {
        const struct sinfo_line line = line_of(partition, node);
        looks[node] = is_by_node ? NULL : looks_of(&line);
    }
    EACH_NODE_OF (first, &nodes) {
        struct sinfo_line line = line_of(partition, first);
        for (uint32_t node = first; !is_by_node;) {
            node = node_set_next(&nodes, node);
            if (!node)
                break;
            if (strcmp(looks[first], looks[node]) == 0)
                node_set_add(&line.nodes, node);
        }
        listing_add(&listing, &line);
        node_set_subtract(&nodes, &line.nodes);
        EACH_NODE_OF (node, &line.nodes)
            free(looks[node]);
    }
}

static bool is_in_state(const struct job_node_row *node, const char *word)
{
    const struct slurm_node_state *state = slurm_node_state(node);
    return strncasecmp(state->compact, word, strlen(word)) == 0 || strncasecmp(state->full, word, strlen(word)) == 0 ||
           (strcasecmp(word, "no_respond") == 0 && !node->up) || (strcasecmp(word, "drain") == 0 && node->drained) ||
           strcasecmp(word, "all") == 0;
}

/* With `&`, a node needs all of them, and a drained one also counts as idle or mixed. */
static bool has_state(const struct job_node_row *node, const char *list)
{
    const bool needs_all = strchr(list, '&');
    struct job_node_row undrained = *node;
    undrained.drained = 0;
    for (char **word = split_list(list, ",&"); *word; word++)
        if ((is_in_state(node, *word) || (needs_all && is_in_state(&undrained, *word))) != needs_all)
            return !needs_all;
    return needs_all;
}

static struct node_set select_nodes(const char *names, const char *states, bool only_down, bool only_up)
{
    struct node_set selected = names ? slurm_read_node_set(names) : *slurm_nodes();
    EACH_NODE_OF (number, &selected) {
        const struct job_node_row *node = slurm_node(number);
        if (!node->node || (node->up ? only_down : only_up) || (states && !has_state(node, states)))
            node_set_remove(&selected, number);
    }
    return selected;
}

static bool shows_partitions(void)
{
    for (const struct slurm_column *column = listing.columns; column->suffix; column++)
        if (letter_of(column) && strchr(OF_PARTITION, letter_of(column)))
            return true;
    return false;
}

/* The standard formats have room for the longest name. */
static void widen_names(bool is_standard)
{
    for (struct slurm_column *column = listing.columns; column->suffix; column++) {
        if (column->is_fitted && letter_of(column) && strchr("NPR", letter_of(column)))
            column->width = (int)strlen(sinfo_value(column->field, NULL));
        else if (!is_standard)
            continue;
        const bool is_partition = letter_of(column) == 'P' || letter_of(column) == 'R';
        for (const struct slurm_partition *p = slurm_partitions(); is_partition && p->name; p++)
            if (column->width <= (int)strlen(p->name))
                column->width = (int)strlen(p->name) + 1;
        if (letter_of(column) != 'N' || !column->width)
            continue;
        EACH_NODE_OF (node, slurm_nodes())
            if (column->width < (int)strlen(slurm_node(node)->name))
                column->width = (int)strlen(slurm_node(node)->name);
    }
}

static void add_lines(const char *partitions, struct node_set selected, bool is_by_node)
{
    struct node_set all = {0};
    for (const struct slurm_partition *partition = slurm_partitions(); partition->name; partition++) {
        if (partitions && partitions[0] && !list_has(partitions, partition->name))
            continue;
        struct node_set nodes = partition->nodes;
        node_set_intersect(&nodes, &selected);
        node_set_unite(&all, &nodes);
        if (shows_partitions())
            add_partition(partition, nodes, is_by_node);
    }
    if (!shows_partitions())
        add_partition(slurm_partitions(), all, is_by_node);
}

int sinfo_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {
        IGNORED("all", 'a', CLI_NO_VALUE),
        IGNORED("exact", 'e', CLI_NO_VALUE),
        IGNORED("hide", 0, CLI_NO_VALUE),
        IGNORED("local", 0, CLI_NO_VALUE),
        IGNORED("noconvert", 0, CLI_NO_VALUE),
        IGNORED("federation", 0, CLI_NO_VALUE),
        REFUSED("json", 0, CLI_NO_VALUE, "use `job nodes --json`"),
        REFUSED("yaml", 0, CLI_NO_VALUE, "use `job nodes --json`"),
        CLI_MORE(slurm_common),
    };
    const char *format = getenv("SINFO_FORMAT"), *names = NULL, *nodes = NULL, *states = NULL, *interval = NULL;
    const char *partitions = getenv("SINFO_PARTITION");
    bool only_down = false, only_up = false, lists_reservations = false;
    bool has_no_heading = false, is_long = false, is_by_node = false, is_summary = false, lists_reasons = false;
    const struct cli_option sinfo_options[] = {
        CLI_FLAG("dead", 'd', &only_down),
        CLI_TEXT("format", 'o', &format),
        CLI_TEXT("Format", 'O', &names),
        CLI_TEXT("iterate", 'i', &interval),
        CLI_FLAG("list-reasons", 'R', &lists_reasons),
        CLI_FLAG("long", 'l', &is_long),
        CLI_FLAG("Node", 'N', &is_by_node),
        CLI_TEXT("nodes", 'n', &nodes),
        CLI_FLAG("noheader", 'h', &has_no_heading),
        CLI_TEXT("partition", 'p', &partitions),
        CLI_FLAG("reservation", 'T', &lists_reservations),
        CLI_FLAG("responding", 'r', &only_up),
        CLI_TEXT("sort", 'S', &sort),
        CLI_TEXT("states", 't', &states),
        CLI_FLAG("summarize", 's', &is_summary),
        CLI_MORE(accepted),
    };
    sort = getenv("SINFO_SORT");
    char **operands = slurm_parse(argv + 1, sinfo_options, 0, 1);
    const char *standard = is_long ? LONG_FORMAT : DEFAULT_FORMAT;
    if (operands[0])
        slurm_die("Unrecognized option: %s", operands[0]);
    if (lists_reservations)
        return slurm_list_reservations(!has_no_heading);
    if (!sort)
        sort = is_by_node ? "N" : "";
    if (is_by_node)
        standard = is_long ? LONG_NODE_FORMAT : NODE_FORMAT;
    if (is_summary || lists_reasons)
        standard = is_summary ? SUMMARY_FORMAT : REASON_FORMAT;
    if (names)
        format = names;
    listing = (struct slurm_listing){
        .columns = columns_read(format ? format : standard, names, sinfo_fields, sizeof *sinfo_fields),
        .keys = listing_read_keys(sort, sinfo_fields, sizeof *sinfo_fields),
        .value = sinfo_value,
        .key = key_of};
    if (interval)
        listing_iterate(interval);
    widen_names(!format);
    add_lines(partitions, select_nodes(nodes, lists_reasons && !states ? "down,drain" : states, only_down, only_up),
              is_by_node);
    if ((is_long || interval) && !has_no_heading)
        fputs(ctime(&(time_t){time(NULL)}), stdout);
    listing_print(&listing, !has_no_heading);
    return 0;
}
