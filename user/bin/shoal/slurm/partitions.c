/* Partitions. Unless one is the default, jobs that name none are in `all`, which has every node. */
#include "slurm.h"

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
    struct job_partition_row *rows = resize(NULL, JOB_PARTITIONS_MAX * sizeof *rows);
    (void)slurm_nodes();
    slurm_check(control_partitions(control(), rows, &count));
    for (uint32_t i = 0; i < count; i++)
        list[i] = (struct slurm_partition){.name = rows[i].name,
                                           .nodes = rows[i].nodes,
                                           .default_ms = rows[i].default_ms,
                                           .max_ms = rows[i].max_ms,
                                           .is_default = rows[i].is_default,
                                           .is_defined = true};
    if (!find(list, NULL) && !find(list, ALL_NODES))
        list[count] = (struct slurm_partition){.name = ALL_NODES, .nodes = UINT64_MAX, .is_default = true};
    return list;
}

const char *slurm_partition_of(const struct sched_spec *spec)
{
    const char *name = sched_item_next(spec, SCHED_PARTITION, NULL);
    return name ? name : ALL_NODES;
}

uint64_t slurm_partition_choose(struct sched_draft *draft, const char *names)
{
    const char *given = sched_item_next(&draft->spec, SCHED_PARTITION, NULL); /* by a #SHOAL line */
    char **list = split_list(names ? names : "", ",");
    const char *name = given ? given : list[0];
    const struct slurm_partition *partition = find(slurm_partitions(), name);
    if (name && !partition) {
        slurm_error("invalid partition specified: %s", name);
        slurm_submission_fails("Invalid partition name specified");
    }
    if (!given && list[0] && list[1])
        slurm_warn("warning: a job waits in one partition; it is %s", name);
    if (!given && partition && partition->is_defined)
        draft_set(draft, "partition", "%s", partition->name);
    return partition ? partition->nodes : UINT64_MAX;
}
