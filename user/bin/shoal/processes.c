/* Processes of all nodes: ps, kill, top, and the cluster's jobs. */
#include "shoal.h"

#include <abi/ids.h>
#include <abi/posix.h>
#include <abi/process.h>
#include <abi/signal.h>
#include <idl/cluster.h>
#include <idl/process.h>
#include <os/log.h>
#include <os/service.h>
#include <os/startup.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "node_view.h"

static const char *end_words(const struct process_row *row)
{
    static char text[112];
    struct spawn_end end = {row->cause, row->code, 0};
    if (row->state == 0)
        return "preparing";
    if (row->state == 1)
        return row->code ? "stopped" : "running";
    os_spawn_end_text(&end, text, sizeof text);
    if (!text[0])
        snprintf(text, sizeof text, "ended, status %u", row->code);
    return text;
}

/* Without -a: what people started, and the shells they did it from. */
static bool show_servers;
static struct json json; /* in use if it has a stream */

static void row_json(const struct process_row *row, const char *id)
{
    static const char *const states[] = {"preparing", "running", "ended"};
    json_object(&json, NULL);
    json_string(&json, "id", id);
    json_uint(&json, "node", PROCESS_ID_NODE(row->id));
    JSON_FIELD(&json, "command", row->command);
    json_string(&json, "state", row->state == 1 ? end_words(row) : WORD_OF(states, row->state));
    json_bool(&json, "server", row->kind == PROCESS_SERVER);
    json_uint(&json, "memory_bytes", row->memory_bytes);
    json_uint(&json, "cpu_ms", row->cpu_ns / 1000000);
    json_uint(&json, "threads", row->threads);
    json_end(&json);
}

static void show_row(const struct process_row *row)
{
    char id[24], owner[16] = "here";
    if (row->kind == PROCESS_SERVER && !show_servers)
        return;
    snprintf(id, sizeof id, "%u.%u", (unsigned)PROCESS_ID_NODE(row->id), (unsigned)PROCESS_ID_SERIAL(row->id));
    if (json.out) {
        row_json(row, id);
        return;
    }
    if (row->owner_node)
        snprintf(owner, sizeof owner, "node %u", (unsigned)row->owner_node);
    printf("%-10s %-9s %7s %7u.%02u s %3u  %-20.64s %s\n", id, owner, size_text(row->memory_bytes),
           (unsigned)(row->cpu_ns / 1000000000), (unsigned)(row->cpu_ns / 10000000 % 100), row->threads, row->command,
           end_words(row));
}

static err_t show_processes(handle_t service)
{
    static struct process_row rows[PROCESS_LIST_ROWS_MAX / sizeof(struct process_row)];
    uint64_t position = 0, next;
    uint32_t length;
    for (;;) {
        err_t err = process_list(service, soon(), position, &next, rows, sizeof rows, &length);
        if (err)
            return err;
        for (uint32_t i = 0; i < length / sizeof rows[0]; i++)
            show_row(&rows[i]);
        if (length == 0 || next <= position)
            return E_OK;
        position = next;
    }
}

static int show_node(uint32_t node, uint32_t self, const struct cluster_node *row)
{
    handle_t service;
    err_t err = row && row->state != 1 && node != self ? E_NOT_DELIVERED : node_processes(node, &service);
    if (!err) {
        err = show_processes(service);
        os_handle_close(service);
    }
    if (!err)
        return 0;
    if (json.out)
        return fail("no answer from node %u", node);
    printf("%u.?        no answer from node %u", node, node);
    if (row)
        printf(", last seen %s ago", duration_text(row->last_heard_ns));
    putchar('\n');
    return 1;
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

int ps_run(int argc, char **argv)
{
    static struct cluster_node nodes[NODES_MAX];
    struct cluster_status status;
    bool seen = false;
    json.out = json_take_flag(&argc, argv) ? stdout : NULL;
    show_servers = argc == 2 && asks_for_all(argv[1]);
    if (argc > 1 && !show_servers)
        return usage();
    cluster_status_read(&status);
    if (json.out)
        json_array(&json, NULL);
    else
        printf("PROCESS    CALLER     MEMORY       TIME THREADS COMMAND          STATE\n");
    uint32_t count = cluster_nodes_read(nodes, NODES_MAX);
    for (uint32_t i = 0; i < count; i++) {
        if (nodes[i].state == 3)
            continue;
        seen |= nodes[i].node == status.node;
        show_node(nodes[i].node, status.node, &nodes[i]);
    }
    int result = seen ? 0 : show_node(status.node, status.node, NULL);
    if (json.out)
        json_end(&json);
    return result;
}

/* ---- kill ---- */

static int kill_one(uint64_t id, uint32_t signal)
{
    handle_t service;
    uint32_t node = PROCESS_ID_NODE(id);
    err_t err = node ? node_processes(node, &service) : os_spawn_service(soon(), &service);
    if (!err) {
        bool possible = PROCESS_ID_SERIAL(id) > 0 && PROCESS_ID_SERIAL(id) < PID_SERIALS;
        err = possible ? process_signal(service, soon(), PID_OF(id), signal, SIGNAL_DETAIL(getpid(), 0)) : E_NOT_FOUND;
        if (err == E_BAD_SYSCALL && (signal == SIGTERM || signal == SIGKILL)) /* a node that runs an older release */
            err = process_kill(service, soon(), id, signal);
        os_handle_close(service);
    }
    if (err)
        return fail("%u.%u: %s", node, (unsigned)PROCESS_ID_SERIAL(id),
                    err == E_NOT_FOUND ? "no such process; `ps` lists them"
                    : err == E_ACCESS && PROCESS_ID_SERIAL(id) >= PROCESS_SERIAL_FIRST
                        ? "permission denied: it belongs to an admin"
                    : err == E_ACCESS ? "the node's supervisor runs it; `service stop NAME` ends it"
                    : node            ? node_error_text(node, err)
                                      : words_for(err));
    return 0;
}

static bool parse_signal(const char *text, uint64_t *out)
{
    static const char *const names[NSIG] = {"0",    "HUP",  "INT",    "QUIT", "ILL",   "TRAP", "ABRT", "EMT",
                                            "FPE",  "KILL", "BUS",    "SEGV", "SYS",   "PIPE", "ALRM", "TERM",
                                            "URG",  "STOP", "TSTP",   "CONT", "CHLD",  "TTIN", "TTOU", "IO",
                                            "XCPU", "XFSZ", "VTALRM", "PROF", "WINCH", "LOST", "USR1", "USR2"};
    for (*out = 0; *out < NSIG; ++*out)
        if (strcasecmp(strncasecmp(text, "SIG", 3) == 0 ? text + 3 : text, names[*out]) == 0)
            return true;
    return parse_number(text, 0, NSIG - 1, out);
}

int kill_run(int argc, char **argv)
{
    uint64_t signal = 15, id;
    int first = 1, result = 0;
    if (argc > 1 && strcmp(argv[1], "--job") == 0)
        return kill_jobs(argc, argv);
    if (argc > 1 && argv[1][0] == '-') {
        first = strcmp(argv[1], "-s") == 0 && argc > 2 ? 3 : 2;
        if (!parse_signal(first == 3 ? argv[2] : argv[1] + 1, &signal))
            return usage();
    }
    if (first >= argc)
        return usage();
    for (int i = first; i < argc; i++) {
        if (!parse_process_id(argv[i], &id))
            return fail("'%s' is not a process id such as 2.17", argv[i]), 2;
        result |= kill_one(id, (uint32_t)signal);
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
    printf("PROCESS    CALLER     MEMORY       TIME THREADS COMMAND          STATE\n");
    return show_processes(view.server) ? fail("the process server does not answer") : 0;
}
