/* job stack and job profile. Each node unwinds its own processes, and these commands group their reports. */
#include <abi/sampling.h>
#include <errno.h>
#include <shoal/fd.h>
#include <signal.h>
#include <stacks/report.h>

#include "jobs.h"

#define DEFAULT_MS   10000u
#define DEFAULT_RATE 50u

static struct stack_groups groups;

/* Returns why the report is not whole, or NULL. */
static const char *collect(const struct control_stack_reader *r)
{
    static char text[CONTROL_TEXT_BYTES];
    char cause[96];
    struct spawn_end end;
    FILE *report = fdopen(shoal_fd_open(r->report), "r");
    if (!report)
        return strerror(errno);
    stack_groups_read(&groups, r->node, report);
    fclose(report);
    const err_t err = os_spawn_wait(&(struct spawned){.control = r->control}, DEADLINE_NEVER, &end);
    os_handle_close(r->control);
    if (err)
        return "the node was lost";
    if (end.cause == EXIT_KILLED && end.code == SIGALRM)
        return "reading a program's files took too long";
    os_spawn_end_text(&end, cause, sizeof cause);
    snprintf(text, sizeof text, STACK_PROGRAM " failed: %s", cause[0] ? cause : "out of memory");
    return os_spawn_status(&end) ? text : NULL;
}

static err_t read_groups(const char *name, const struct control_stack_query *query, struct job_summary *job_out)
{
    struct control_stack_reader *readers = NULL;
    uint32_t count = 0;
    groups.is_profile = query->ms != 0;
    err_t err = control_job_summary(control(), name, job_out);
    if (!err)
        err = control_stack_readers_start(control(), &job_out->row, query, &readers, &count);
    for (uint32_t i = 0; !err && i < count; i++) {
        const char *error;
        if (readers[i].error[0])
            error = readers[i].error;
        else
            error = collect(&readers[i]);
        if (error)
            stack_groups_add_error(&groups, readers[i].node, error);
    }
    free(readers);
    return err;
}

/* Returns the exit status. */
static int finish(const struct job_flags *flags)
{
    fflush(stdout);
    for (size_t i = 0; i < groups.error_count && !flags->json; i++)
        fail("node %u: %s", groups.errors[i].node, groups.errors[i].text);
    return groups.error_count != 0;
}

int job_stack(const struct job_flags *flags, char **words)
{
    struct job_summary job;
    const err_t err = read_groups(words[0], &(struct control_stack_query){.shows_all = flags->logs.all}, &job);
    if (err)
        return report(err);
    if (flags->json)
        stack_groups_print_json(&groups, job.row.id, stdout);
    else if (groups.count || groups.error_count)
        stack_groups_print(&groups, stdout);
    else
        fail("%s: only launchers are running; --all shows them", job.row.name);
    return finish(flags);
}

int job_profile(const struct job_flags *flags, char **words)
{
    const struct control_stack_query query = {.shows_all = flags->logs.all,
                                              .counts_idle = flags->profile.counts_idle,
                                              .ms = flags->profile.ms ? flags->profile.ms : DEFAULT_MS,
                                              .rate = flags->profile.rate ? flags->profile.rate : DEFAULT_RATE};
    struct job_summary job;
    if (flags->json && flags->is_folded) {
        fail("--json and --folded are two formats; choose one");
        return STATUS_USAGE;
    }
    const err_t err = read_groups(words[0], &query, &job);
    if (err)
        return report(err);
    if (flags->json)
        stack_profile_print_json(&groups, job.row.id, stdout);
    else if (flags->is_folded)
        stack_profile_print_folded(&groups, stdout);
    else if (groups.count)
        stack_profile_print(&groups, stdout);
    if (!flags->json && !groups.count && !groups.error_count)
        fail("%s: %s", job.row.name,
             query.counts_idle ? "only launchers are running; --all shows them"
                               : "no thread was running; --idle also counts those that wait");
    return finish(flags);
}
