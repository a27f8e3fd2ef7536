/* job why, job plan, job nodes and job label: what the nodes can take. */
#include "jobs.h"

#include <control/ends.h>
#include <control/overdue.h>

static void fits_text(const struct control_fit *fit)
{
    puts("NODE         CAN START  THEN");
    for (const struct job_fit_row *row = fit->rows; row < fit->rows + fit->count; row++)
        printf("%-12s %9u  %s\n", row->name, row->tasks, sched_verdict_text(row->verdict));
}

static void print_task(const struct task_row *task, const char *why, void *context)
{
    printf("rank %u, node %u: %s\n", task->rank, task->node, why);
}

int job_why(const struct job_flags *flags, char **words)
{
    CONTROL_FIT(fit);
    struct job_row job;
    struct saved_job_row saved = {0};
    err_t err = control_job_find(control(), words[0], &job);
    if (!err)
        err = control_job_fit(control(), job.id, &fit);
    if (!err && !flags->json)
        err = control_job_saved(control(), job.id, &saved);
    if (!err && flags->json) {
        err = control_why_write(control(), &(struct json){.out = stdout}, &job, &fit);
    } else if (!err) {
        job_print_summary(&job, false);
        if (job.reason[0])
            puts(job.reason);
        print_time("last checkpoint", saved.saved_s);
        print_time("expected start", fit.wait.start_s);
        if (control_job_pending(&job))
            fits_text(&fit);
        if (!control_job_pending(&job) || !job.running)
            err = control_causes_each(control(), &job, print_task, NULL);
    }
    return report(err);
}

int explain_spec(const struct sched_spec *spec, bool json)
{
    CONTROL_FIT(fit);
    err_t err = control_spec_fit(control(), spec, &fit);
    if (err)
        return report(err);
    if (json) {
        control_plan_json(&(struct json){.out = stdout}, spec, &fit);
    } else {
        printf("%u of %u tasks fit now; nothing was submitted\n", fit.startable, spec->count);
        fits_text(&fit);
    }
    return fit.refusal[0] ? fail("it would be rejected: %s", fit.refusal) : 0;
}

static void node_line(const struct job_node_row *n)
{
    printf("%-12s %-8s %5u %4u/%-4u %3u.%02u/%-3u %7u/%-7u %s\n", n->name, control_job_node_state_text(n), n->tasks,
           n->slots_used, n->slots, n->millicores_reserved / 1000, n->millicores_reserved % 1000 / 10,
           n->millicores / 1000, (unsigned)(n->memory_reserved >> 20), (unsigned)(n->memory_bytes >> 20), n->labels);
}

int job_nodes(const struct job_flags *flags, char **words)
{
    struct control_job_nodes nodes = {0};
    const err_t err = control_job_nodes(control(), JOB_INTENT_CHANGE, &nodes);
    if (!err && flags->json) {
        control_job_nodes_json(&(struct json){.out = stdout}, &nodes);
    } else if (!err) {
        puts("NODE         STATE    TASKS   SLOTS       CPUS     MEMORY (MiB)  LABELS");
        for (uint32_t i = 0; i < nodes.count; i++)
            node_line(&nodes.rows[i]);
    }
    free(nodes.rows);
    return report(err);
}

int job_label(const struct job_flags *flags, char **words)
{
    int status = report(control_node_label(control(), words[0], words + 1));
    if (status)
        return status == STATUS_NO_JOB ? 1 : status;
    return flags->json ? job_nodes(flags, words) : 0;
}
