/* Stops this node's work and then ends the node. A step that fails is skipped. Every step has a time limit, and the
 * time for which tasks are being saved, or may still end by themselves, does not count.
 *
 *   1. The job server saves the movable tasks. It terminates those that remain after their grace period, which count
 *      as lost with the node, and stores their logs.
 *   2. Other programs get SIGTERM, and SIGKILL if they stay.
 *   3. The file server commits what they wrote and did not sync. A failure is also shown on the consoles,
 *      which need no quorum.
 *   4. In a shutdown of all nodes, this one stays a voter and a replica until the others have come this far. Otherwise
 *      a leader hands over. */
#include "server.h"

#include <abi/file.h>
#include <abi/pids.h>
#include <abi/process.h>
#include <idl/file.h>
#include <idl/fs.h>
#include <idl/jobs.h>
#include <idl/process.h>
#include <os/spawn.h>
#include <shoal/fd.h>
#include <signal.h>

#define TASKS_MS    40000u
#define PROGRAMS_MS 10000u
#define SHELLS_MS   2000u /* for a trap. An interactive shell ignores the signal */
#define FILES_MS    15000u
#define OTHERS_MS   70000u /* for a node that has not begun to stop */
#define ANSWER_US   300000 /* for the command that asked to return */
#define POLL_US     100000
#define WRITES_LOST "the last writes to /data could not be committed"

static _Atomic bool leaving, stopped;
static uint32_t how; /* enum cluster_power */

err_t shutdown_handle_stopped(struct request *r, const struct node_stopped_in *in, struct node_stopped_out *out)
{
    out->stopped = stopped;
    out->leaving = leaving;
    return E_OK;
}

err_t shutdown_handle_all_stopped(struct request *r, const struct node_all_stopped_in *in,
                                  struct node_all_stopped_out *out)
{
    out->stopped = barrier_is_passed();
    out->leaving = leaving;
    return E_OK;
}

/* A power-off can replace a reboot that has begun. This also renews the kernel's time limit. */
static uint32_t latest_request(void)
{
    uint32_t latest;
    if (!cluster_power_next(shoal_cluster(), os_deadline_ms(ANSWER_MS), &latest))
        how = latest;
    return how;
}

bool shutdown_has_begun(void)
{
    return leaving;
}

void shutdown_renew(void)
{
    (void)latest_request();
}

static void stop_tasks(void)
{
    bool saving;
    uint64_t deadline = os_deadline_ms(TASKS_MS);
    handle_t jobs;
    if (cluster_jobs_server(shoal_cluster(), deadline, 0, &jobs))
        return;
    for (uint32_t remaining;
         !jobs_shut_down(jobs, os_deadline_ms(ANSWER_MS), shoal_cluster(), &remaining, &saving) && remaining;) {
        if (saving) {
            deadline = os_deadline_ms(TASKS_MS);
            shutdown_renew();
        }
        if (shoal_now_ns() >= deadline) {
            os_log_warning("node: %u tasks did not stop in time", remaining);
            break;
        }
        usleep(POLL_US);
    }
    os_handle_close(jobs);
}

static bool is_named(const struct process_row *row, const char *name)
{
    return strncmp(row->command, name, sizeof row->command) == 0;
}

/* Signals the programs, and returns how many are worth waiting for. SSH servers stay until the end, since their
 * sessions would end with them. The command that waits for the shutdown stays altogether. */
static uint32_t signal_programs(handle_t processes, uint32_t number, bool shells_count)
{
    struct process_row rows[PROCESS_LIST_ROWS_MAX / sizeof(struct process_row)];
    uint64_t position = 0;
    uint32_t bytes, running = 0;
    while (!process_list(processes, os_deadline_ms(ANSWER_MS), position, &position, rows, sizeof rows, &bytes) && bytes)
        for (const struct process_row *row = rows; row < rows + bytes / sizeof *rows; row++) {
            if (row->kind != PROCESS_PROGRAM || row->state != 1 || is_named(row, "reboot") ||
                is_named(row, "poweroff") || (is_named(row, "access") && number != SIGKILL))
                continue;
            if (number)
                (void)process_signal(processes, os_deadline_ms(ANSWER_MS), pid_of_process(row->id), number, 0);
            if (shells_count || !is_named(row, "sh"))
                running++;
        }
    return running;
}

static void stop_programs(void)
{
    const uint64_t deadline = os_deadline_ms(PROGRAMS_MS), shells_deadline = os_deadline_ms(SHELLS_MS);
    handle_t processes;
    if (os_lookup("process", os_deadline_ms(ANSWER_MS), &processes))
        return;
    signal_programs(processes, SIGTERM, false);
    for (uint32_t quiet = 0; quiet < 2 && shoal_now_ns() < deadline;
         quiet = signal_programs(processes, 0, shoal_now_ns() < shells_deadline) ? 0 : quiet + 1)
        usleep(POLL_US);
    signal_programs(processes, SIGKILL, false);
    usleep(POLL_US);
    os_handle_close(processes);
}

/* A console that has a shell does not show the kernel log. */
static void warn_on_console(const char *name)
{
    static const char text[] = "\nwarning: " WRITES_LOST "\n";
    handle_t terminal;
    if (os_lookup(name, os_deadline_ms(ANSWER_MS), &terminal))
        return;
    (void)file_write(terminal, os_deadline_ms(ANSWER_MS), FILE_OFFSET_OWN, text, sizeof text - 1, NULL);
    os_handle_close(terminal);
}

/* The sync covers open files. Only the log tells of those whose commit failed when their program was stopped. */
static void commit_files(uint64_t log_position)
{
    handle_t files;
    if (shoal_data_service(&files))
        return;
    const err_t err = fs_sync(files, os_deadline_ms(FILES_MS));
    if ((err && err != E_NOT_FINALIZED) || log_has_event(log_position, LOG_EVENT_WRITES_LOST)) {
        event_add("power", THIS_NODE, WRITES_LOST);
        warn_on_console("tty0");
        warn_on_console("tty2");
    }
    os_handle_close(files);
}

static void hand_over(uint32_t own_node)
{
    char words[CLUSTER_MEMBERS_WORDS_MAX + 1];
    const uint64_t deadline = os_deadline_ms(2 * ANSWER_MS);
    uint32_t refused = 1;
    struct members m = {0};
    while (refused) {
        const struct cluster_node *n = members_next(&m);
        if (!n)
            break;
        if (n->voter && n->state == CLUSTER_NODE_UP && n->node != own_node &&
            cluster_members(shoal_cluster(), deadline, CLUSTER_MEMBERS_TRANSFER, n->node, &refused, words))
            return;
    }
}

void shutdown_thread(void)
{
    while (cluster_power_next(shoal_cluster(), DEADLINE_NEVER, &how))
        sleep(1);
    const uint64_t deadline = os_deadline_ms(OTHERS_MS), log_position = log_end();
    leaving = true;
    os_log("node: stopping all work for a %s", how == CLUSTER_POWER_REBOOT ? "reboot" : "power-off");
    stop_tasks();
    usleep(ANSWER_US);
    stop_programs();
    commit_files(log_position);
    event_add("power", THIS_NODE, "the node has stopped its work and %s",
              latest_request() == CLUSTER_POWER_REBOOT ? "reboots" : "powers off");
    if (!events_flush())
        usleep(LINGER_US); /* the log has them, and is being sent */
    const struct cluster_status status = status_read();
    log_store_end(&status);
    stopped = true;
    if (how == CLUSTER_POWER_OFF_ALL)
        barrier_await(status.node, deadline);
    else if (status.role == ROLE_LEADER)
        hand_over(status.node);
    encryption_convert_log_disk(status.node);
    os_control(os_startup_handle(STARTUP_SYSTEM), OP_SYSTEM_POWER, latest_request() == CLUSTER_POWER_REBOOT, 0, 0, 0);
}
