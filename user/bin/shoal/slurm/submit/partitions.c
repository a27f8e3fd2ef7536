/* Partitions. Unless one is the default, jobs that name none are in `all`, which has every node. */
#include "waiting.h"

#define ALL_NODES "all"

static const struct slurm_partition *find(const struct slurm_partition *list, const char *name)
{
    while (list->name && !(name ? strcmp(list->name, name) == 0 : list->is_default))
        list++;
    return list->name ? list : NULL;
}

const struct slurm_partition *slurm_partitions(void)
{
    static struct slurm_partition list[JOB_PARTITIONS_MAX + 2];
    uint32_t count;
    if (list[0].name)
        return list;
    struct control_partition *rows;
    (void)slurm_nodes();
    slurm_check(control_partitions(control(), &rows, &count));
    for (uint32_t i = 0; i < count; i++)
        list[i] = (struct slurm_partition){.name = rows[i].plan.row.name,
                                           .nodes = rows[i].members,
                                           .default_ms = rows[i].plan.row.default_ms,
                                           .max_ms = rows[i].plan.row.max_ms,
                                           .is_default = rows[i].plan.row.is_default,
                                           .state = rows[i].plan.state,
                                           .defined = &rows[i]};
    if (!find(list, NULL) && !find(list, ALL_NODES))
        list[count] = (struct slurm_partition){.name = ALL_NODES, .nodes = *slurm_nodes(), .is_default = true};
    return list;
}

const char *slurm_partition_groups(const struct slurm_partition *partition)
{
    const struct control_partition *p = partition->defined;
    char name[CONTROL_TEXT_BYTES];
    if (!p || (!p->groups.count && !p->plan.row.account_count))
        return NULL;
    FILE *out = collect_begin();
    for (uint32_t i = 0; i < p->groups.count; i++)
        fprintf(out, ",%s", control_group_text(control(), p->groups.ids[i], name));
    for (uint32_t i = 0; i < p->plan.row.account_count; i++)
        fprintf(out, ",%s", slurm_user_name(p->plan.row.accounts[i]));
    return collect_end(out) + 1;
}

const char *slurm_partition_of(const struct sched_spec *spec)
{
    const char *name = sched_item_next(spec, SCHED_PARTITION, NULL);
    return name ? name : ALL_NODES;
}

const char *slurm_partition_on(const char *names, uint32_t node)
{
    for (char **name = strchr(names, ',') ? split_list(names, ",") : NULL; name && *name; name++) {
        const struct slurm_partition *partition = find(slurm_partitions(), *name);
        if (partition && node_set_has(&partition->nodes, node))
            return *name;
    }
    return names;
}

/* Refuses a name that does not exist. NULL: `all` is among them. */
static const char *existing(char **list, struct node_set *nodes_out)
{
    const char *names = NULL;
    bool has_all = false;
    for (*nodes_out = (struct node_set){0}; *list; list++) {
        const struct slurm_partition *partition = find(slurm_partitions(), *list);
        if (!partition) {
            slurm_error("invalid partition specified: %s", *list);
            slurm_submission_fails("Invalid partition name specified");
        }
        names = names ? text_of("%s,%s", names, *list) : *list;
        has_all |= !partition->defined;
        node_set_unite(nodes_out, &partition->nodes);
    }
    return has_all ? NULL : names;
}

struct node_set slurm_partition_choose(struct sched_draft *draft, const char *names)
{
    const char *given = sched_item_next(&draft->spec, SCHED_PARTITION, NULL); /* by a #SHOAL line */
    if (given)
        names = given;
    char **list = split_list(names ? names : "", ",");
    const struct slurm_partition *first = find(slurm_partitions(), list[0]);
    struct node_set nodes;
    if (!list[0] && !first)
        return *slurm_nodes();
    names = existing(list[0] ? list : split_list(first->name, ","), &nodes);
    if (names && !given)
        draft_set(draft, "partition", "%s", names);
    return nodes;
}
