/* A Linux library that srun preloads into a step of one task, which runs without an agent.
 *
 * Open MPI 4 refuses to start in a step that has no PMIx server. This hides the step while it starts, so that it runs
 * as one rank, as it does in a batch script. */
#include <dlfcn.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#define STEP_VARIABLE "SLURM_STEP_ID"

typedef int init_function(int *argc, char ***argv, uint32_t flags);
init_function orte_init;

int orte_init(int *argc, char ***argv, uint32_t flags)
{
    void *library = dlopen("libopen-rte.so.40", RTLD_LAZY | RTLD_NOLOAD); /* RTLD_NEXT misses one that Python loads */
    init_function *original = dlsym(library ? library : RTLD_NEXT, "orte_init");
    const char *tasks = getenv("SLURM_STEP_NUM_TASKS"), *step = getenv(STEP_VARIABLE);
    if (!step || !tasks || strcmp(tasks, "1") != 0)
        return original(argc, argv, flags);
    unsetenv(STEP_VARIABLE);
    const int result = original(argc, argv, flags);
    setenv(STEP_VARIABLE, step, 1);
    return result;
}
