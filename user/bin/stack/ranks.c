#include "ranks.h"

#include <stdlib.h>
#include <string.h>

const char *variable_in(struct variables all, const char *name)
{
    const size_t length = strlen(name);
    for (const char *at = all.start; at < all.end; at += strlen(at) + 1)
        if (strncmp(at, name, length) == 0 && at[length] == '=')
            return at + length + 1;
    return NULL;
}

/* mpiexec starts its daemons as a step, so its ranks also have the variables of srun. */
uint32_t rank_of(struct variables all, uint32_t task, char scope_out[STACK_SCOPE_BYTES])
{
    const char *step = variable_in(all, "SLURM_STEP_ID"), *element = variable_in(all, "SLURM_ARRAY_TASK_ID");
    const char *rank = variable_in(all, variable_in(all, "MPI_LOCALRANKID") ? "PMI_RANK" : "OMPI_COMM_WORLD_RANK");
    char prefix[32] = "";
    if (element)
        snprintf(prefix, sizeof prefix, "element %.10s, ", element);
    *scope_out = 0;
    if (rank) {
        snprintf(scope_out, STACK_SCOPE_BYTES, "%smpiexec", prefix);
    } else if (step) {
        rank = variable_in(all, "SLURM_PROCID");
        if (rank)
            snprintf(scope_out, STACK_SCOPE_BYTES, "%sstep %.10s", prefix, step);
    }
    return rank ? (uint32_t)strtoul(rank, NULL, 10) : task;
}

/* Debian adds a suffix, as in mpirun.openmpi. */
bool is_launcher(const char *program)
{
    static const char *const names[] = {"task-start", "step-agent", "step-rank", "pmix-server",
                                        "srun",       "mpiexec",    "mpirun",    "orterun",
                                        "orted",      "prterun",    "prted",     "hydra_pmi_proxy"};
    const size_t length = strcspn(program, ".");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strncmp(program, names[i], length) == 0 && !names[i][length])
            return true;
    return false;
}
