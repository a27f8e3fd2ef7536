/* Processes of all nodes: ps, kill, top, and the cluster's jobs. */
#include "shoal.h"

#include <control/processes.h>
#include <stdio.h>
#include <string.h>

#include "node_view.h"

#define HEADING "PROCESS    CALLER     MEMORY       TIME THREADS COMMAND          STATE"

static void show_row(const struct process_row *row, void *context)
{
    char id[24], owner[16] = "here", state[CONTROL_TEXT_BYTES];
    snprintf(id, sizeof id, "%u.%u", (unsigned)PROCESS_ID_NODE(row->id), (unsigned)PROCESS_ID_SERIAL(row->id));
    if (row->owner_node)
        snprintf(owner, sizeof owner, "node %u", (unsigned)row->owner_node);
    printf("%-10s %-9s %7s %7u.%02u s %3u  %-20.64s %s\n", id, owner, size_text(row->memory_bytes),
           (unsigned)(row->cpu_ns / 1000000000), (unsigned)(row->cpu_ns / 10000000 % 100), row->threads, row->command,
           control_process_state_text(row, state));
}

static void show_silence(uint32_t node, const struct cluster_node *member, void *context)
{
    printf("%u.?        no answer from node %u", node, node);
    if (member)
        printf(", last seen %s ago", duration_text(member->last_heard_ns));
    putchar('\n');
}

/* -a, and the usual ways to ask for every process on other systems. */
static bool asks_for_all(const char *word)
{
    static const char *const forms[] = {"-a", "-A", "-e", "-ef", "ax", "aux"};
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
        if (strcmp(word, forms[i]) == 0)
            return true;
    return false;
}

/* Without -a: what people started, and the shells they did it from. */
int ps_run(int argc, char **argv)
{
    bool as_json = json_take_flag(&argc, argv), servers = argc == 2 && asks_for_all(argv[1]);
    if (argc > 1 && !servers)
        return usage();
    if (as_json)
        return control_processes_write(control(), &(struct json){.out = stdout}, servers) != E_OK;
    puts(HEADING);
    return control_processes_each(control(), &(struct control_process_query){servers, show_row, show_silence, NULL}) !=
           E_OK;
}

/* ---- kill ---- */

int kill_run(int argc, char **argv)
{
    uint64_t id;
    uint32_t signal = 15;
    int first = 1, result = 0;
    if (argc > 1 && strcmp(argv[1], "--job") == 0)
        return kill_jobs(argc, argv);
    if (argc > 1 && argv[1][0] == '-') {
        first = strcmp(argv[1], "-s") == 0 && argc > 2 ? 3 : 2;
        if (!control_signal_read(first == 3 ? argv[2] : argv[1] + 1, &signal))
            return usage();
    }
    if (first >= argc)
        return usage();
    for (int i = first; i < argc; i++) {
        if (!control_process_id_read(argv[i], &id))
            return fail("'%s' is not a process id such as 2.17", argv[i]), 2;
        if (control_process_signal(control(), id, signal))
            result = fail("%s", control()->error);
    }
    return result;
}

/* ---- top ---- */

int top_run(int argc, char **argv)
{
    struct node_view view;
    if (argc > 2 || (argc == 2 && argv[1][0] == '-'))
        return usage();
    if (!node_view_open(argv[1], &view))
        return 1;
    struct system_info system = view.system;
    uint64_t up = view.uptime_ns, all = up * system.cpus;
    uint64_t busy = all > system.idle_ns ? all - system.idle_ns : 0; /* idle time is the TSC's, which may leap */
    printf("up %s, %u CPU%s, busy %u %% since power-on; memory %s of %s used, %s free\n", duration_text(up),
           system.cpus, system.cpus == 1 ? "" : "s", (unsigned)(up ? busy * 100 / all : 0),
           size_text(system.usable_bytes - system.free_bytes), size_text(system.usable_bytes),
           size_text(system.free_bytes));
    puts(HEADING);
    err_t err = control_processes_of(control(), view.server, &(struct control_process_query){.visit = show_row});
    return err ? fail("%s", control()->error) : 0;
}
