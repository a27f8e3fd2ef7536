/* job stack. Each node unwinds its own processes, and this command groups their reports. */
#include <abi/sampling.h>
#include <control/stacks.h>
#include <errno.h>
#include <shoal/fd.h>
#include <signal.h>
#include <stacks/report.h>

#include "jobs.h"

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

int job_stack(const struct job_flags *flags, char **words)
{
    struct control_stack_reader *readers = NULL;
    struct job_summary job;
    uint32_t count;
    err_t err = control_job_summary(control(), words[0], &job);
    if (err || (err = control_stack_readers_start(control(), &job.row, flags->logs.all, &readers, &count))) {
        free(readers);
        return report(err);
    }
    for (const struct control_stack_reader *r = readers; r < readers + count; r++) {
        const char *error = r->error[0] ? r->error : collect(r);
        if (error)
            stack_groups_add_error(&groups, r->node, error);
    }
    free(readers);
    if (flags->json)
        stack_groups_print_json(&groups, job.row.id, stdout);
    else if (groups.count || groups.error_count)
        stack_groups_print(&groups, stdout);
    else
        fail("%s: only launchers are running; --all shows them", job.row.name);
    fflush(stdout);
    for (size_t i = 0; i < groups.error_count && !flags->json; i++)
        fail("node %u: %s", groups.errors[i].node, groups.errors[i].text);
    return groups.error_count != 0;
}
