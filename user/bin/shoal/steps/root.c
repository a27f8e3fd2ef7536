/* The root of a step: it starts the first agents, prints the output, and stands in for the ranks in job control. */
#include "holder.h"
#include "input.h"
#include "member.h"

#include <abi/signal.h>
#include <cli/lines.h>
#include <errno.h>
#include <idl/process.h>
#include <signal.h>
#include <unistd.h>

#define BRANCHES_VARIABLE "SHOAL_STEP_BRANCHES"
#define SIGNAL_BITS       32
#define BATCH_BYTES       4096u /* a write of this size to a pipe is not mixed with those of others */
#define BUFFER_BYTES      16384u

static struct {
    struct lines lines[2];
    FILE *unflushed; /* NULL: neither stream has bytes in its buffer */
    size_t unflushed_bytes;
    int stop_signal; /* that this process takes once the children have it; for the thread of the hooks */
} root;

struct agent_site steps_site(uint32_t node, bool is_saved)
{
    if (is_saved)
        return (struct agent_site){.node = node, .allocation = slurm_members.count ? node - 1 : 0};
    const struct control_allocation *allocation = allocation_current();
    const struct task_row *task = allocation ? control_allocation_rank(allocation, node) : NULL;
    if (!task)
        return (struct agent_site){.node = node};
    return (struct agent_site){node, task->allocation, task->process_id};
}

const char *steps_world_name(const char *kind)
{
    return text_of("%s-%llx-%llx", kind, (unsigned long long)os_startup()->process_id,
                   (unsigned long long)os_clock(CLOCK_ID_REALTIME_NS));
}

/* ---- signals ---- */

void root_signal(int number)
{
    ASSERT(number > 0 && number < SIGNAL_BITS);
    children_notify(SIGNAL_BIT(number));
}

void root_signal_position(int number, uint32_t position)
{
    member_lock();
    agent_signal(member.agent, (uint32_t)number, position);
    member_unlock();
}

/* The same as a signal, but it also stops this process. */
#define STOP_BIT(number) SIGNAL_BIT(SIGNAL_BITS + (number))

static bool is_stop(int number)
{
    return number == SIGTSTP || number == SIGTTIN || number == SIGTTOU;
}

static void on_job_control(int number)
{
    children_notify(is_stop(number) ? STOP_BIT(number) : SIGNAL_BIT(number));
}

static void on_notified(uint64_t bits)
{
    for (int number = 1; number < SIGNAL_BITS; number++) {
        const bool stops = is_stop(number) && bits & STOP_BIT(number);
        if (stops)
            root.stop_signal = number;
        if (stops || bits & SIGNAL_BIT(number))
            root_signal_position(number, AGENT_ALL);
    }
}

static void on_drained(void)
{
    struct sigaction before;
    const int number = root.stop_signal;
    if (!number)
        return;
    root.stop_signal = 0;
    sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, &before);
    raise(number);
    sigaction(number, &before, NULL);
}

static bool has_terminal(void)
{
    handle_t terminal;
    if (isatty(STDIN_FILENO))
        return true;
    return process_terminal(os_startup_handle(STARTUP_CONTROL), DEADLINE_NEVER, &terminal) == E_OK &&
           os_handle_close(terminal) == E_OK;
}

static void follow_job_control(void)
{
    static const int numbers[] = {SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT, SIGWINCH};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        struct sigaction before;
        sigaction(numbers[i], NULL, &before);
        if (before.sa_handler != SIG_IGN)
            sigaction(numbers[i], &(struct sigaction){.sa_handler = on_job_control, .sa_flags = SA_RESTART}, NULL);
    }
}

/* ---- input ---- */

static void on_received(void)
{
    if (member.details.input == STEP_INPUT_STREAM)
        input_source_note(agent_demand(member.agent));
}

static void supply_input(const void *data, size_t bytes)
{
    member_lock();
    agent_supply_input(member.agent, data, bytes);
    member_unlock();
}

static void end_input(err_t err)
{
    member_lock();
    agent_end_input(member.agent, err);
    member_unlock();
}

static void leave_late_readers(void)
{
    member_lock();
    agent_leave_late_readers(member.agent);
    member_unlock();
}

/* ---- running ---- */

/* Fewer branches give a small cluster the deep tree of a large one. */
static uint32_t branches(void)
{
    const char *text = getenv(BRANCHES_VARIABLE);
    return text && text[0] ? number_of(BRANCHES_VARIABLE, text, 1, AGENT_BRANCHES) : AGENT_BRANCHES;
}

void root_start_at(const struct agent_layout *layout, struct agent_site *sites, struct step_details details,
                   char **words)
{
    static const struct children_hooks hooks = {on_received, on_notified, on_drained};
    static const struct input_outlet outlet = {supply_input, end_input, leave_late_readers};
    struct agent_plan plan = {.layout = *layout, .branches = branches(), .count = layout->positions, .sites = sites};
    details.root_node = slurm_own_node();
    details.has_terminal = has_terminal();
    if (details.is_saved && plan.count > plan.branches && sites[0].allocation)
        details.first_port = holder_start_for_root();
    details_encode(&details, &plan);
    member.details = details;
    member.agent = agent_new_root(&plan);
    free(plan.details);
    root.lines[0].out = stdout;
    root.lines[1].out = stderr;
    setvbuf(stdout, NULL, _IOFBF, BUFFER_BYTES);
    setvbuf(stderr, NULL, _IOFBF, BUFFER_BYTES);
    children_start(words, &hooks);
    follow_job_control();
    if (details.input == STEP_INPUT_STREAM)
        input_source_start(&outlet);
}

void root_start(const struct agent_layout *layout, const uint32_t *nodes, struct step_details details, char **words)
{
    struct agent_site *sites = resize(NULL, layout->positions * sizeof *sites);
    for (uint32_t i = 0; i < layout->positions; i++)
        sites[i] = steps_site(nodes[i], details.is_saved);
    root_start_at(layout, sites, details, words);
    free(sites);
}

/* False: the stream has failed. main() reports that for the standard output. */
static bool flush(void)
{
    FILE *out = root.unflushed;
    root.unflushed = NULL;
    root.unflushed_bytes = 0;
    if (!out || (fflush(out) == 0 && !ferror(out)))
        return true;
    if (out == stderr)
        fail("cannot write the standard error of the tasks: %s", strerror(errno));
    return false;
}

static bool print(const struct agent_event *output)
{
    char label[16] = "";
    struct lines *lines = &root.lines[output->number == 1 ? 0 : 1];
    if (member.details.label_width)
        snprintf(label, sizeof label, "%*u", (int)member.details.label_width, output->end.rank);
    const size_t bytes = output->bytes + strlen(label) + strlen(": ");
    if ((root.unflushed != lines->out || root.unflushed_bytes + bytes > BATCH_BYTES) && !flush())
        return false;
    lines_write(lines, output->end.rank, label, output->data, output->bytes);
    root.unflushed = lines->out;
    root.unflushed_bytes += bytes;
    return !ferror(lines->out) || flush();
}

static bool take_event(struct agent_event *event_out, bool waits)
{
    member_lock();
    if (waits)
        member_await(NEEDS_EVENT);
    const bool has_event = agent_next(member.agent, event_out);
    member_unlock();
    return has_event;
}

bool root_next(struct agent_event *event)
{
    for (;;) {
        const bool has_event = take_event(event, !root.unflushed);
        if (has_event && event->kind == AGENT_OUTPUT) {
            if (!print(event))
                return false;
            continue;
        }
        if (!flush())
            return false;
        if (has_event && event->kind != AGENT_STOPPED)
            return true;
        if (has_event && is_stop((int)event->number))
            raise((int)event->number);
    }
}

struct group_end root_end_of(const struct agent_event *event)
{
    const struct agent_end *end = &event->end;
    return (struct group_end){
        .position = end->rank,
        .node = end->node,
        .err = end->err,
        .end = {event->kind == AGENT_SUCCEEDED ? EXIT_EXITED : end->cause, end->code, end->detail},
        .peak_bytes = end->peak_bytes,
        .cpu_ns = end->cpu_ns};
}
