/* The routes that hold, requeue and signal jobs, and /v1/partitions, /v1/licenses, /v1/windows, /v1/limits and
 * /v1/usage. */
#include "http/http.h"

#include <control/plans.h>
#include <control/processes.h>
#include <yyjson.h>

static bool find_job(struct exchange *x, struct job_summary *job_out)
{
    return controlled(x, control_job_summary(&x->control, x->name, job_out));
}

static void answer(struct exchange *x, err_t err, const struct job_summary *job)
{
    if (controlled(x, err))
        controlled(x, control_summary_write(&x->control, &x->json, job));
}

void api_job_hold(struct exchange *x)
{
    struct job_summary job;
    if (find_job(x, &job))
        answer(x, control_job_hold(&x->control, &job, true), &job);
}

void api_job_release(struct exchange *x)
{
    struct job_summary job;
    if (find_job(x, &job))
        answer(x, control_job_hold(&x->control, &job, false), &job);
}

void api_job_requeue(struct exchange *x)
{
    struct job_summary job;
    uint64_t rank = CONTROL_ALL_RANKS;
    if (query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) && find_job(x, &job))
        answer(x, control_job_requeue(&x->control, &job, (uint32_t)rank), &job);
}

void api_job_signal(struct exchange *x)
{
    char name[SHOAL_KEY_MAX + 1], to[SHOAL_KEY_MAX + 1];
    struct job_summary job;
    uint64_t rank = CONTROL_ALL_RANKS;
    uint32_t signal, target = JOB_SIGNAL_ALL;
    if (!query_text(x, "signal", name) || !query_number(x, "rank", 0, JOB_TASKS_MAX, &rank) || !query_text(x, "to", to))
        return;
    if (!control_signal_read(name, &signal))
        refuse(x, 400, "the parameter signal must name a signal, such as USR1");
    else if (to[0] && !sched_read_signal_target(to, &target))
        refuse(x, 400, "the parameter to must be all, first or children");
    else if (find_job(x, &job))
        answer(x, control_job_signal(&x->control, &job, (uint32_t)rank, signal, target), &job);
}

void api_partitions(struct exchange *x)
{
    controlled(x, control_partitions_write(&x->control, &x->json));
}

void api_limits(struct exchange *x)
{
    controlled(x, control_owners_write(&x->control, &x->json, false, 0));
}

void api_usage(struct exchange *x)
{
    uint64_t since_s = 0;
    if (query_number(x, "since", 0, INT64_MAX, &since_s))
        controlled(x, control_owners_write(&x->control, &x->json, true, since_s));
}

/* The body maps each setting to its text, as `job partition` and `job limit` take it. */
static bool apply_settings(struct exchange *x,
                           err_t (*set)(struct control *c, const char *name, const struct control_setting *settings))
{
    enum { SETTINGS_MAX = 16 };
    struct control_setting settings[SETTINGS_MAX + 1] = {0};
    yyjson_obj_iter fields = yyjson_obj_iter_with(body_json(x));
    size_t count = 0;
    for (yyjson_val *field = yyjson_obj_iter_next(&fields); field; field = yyjson_obj_iter_next(&fields)) {
        const char *name = yyjson_get_str(field), *value = yyjson_get_str(yyjson_obj_iter_get_val(field));
        if (count == SETTINGS_MAX || !value)
            return refuse(x, 400, "%s: expected at most %d settings, each with a string", name, SETTINGS_MAX);
        settings[count++] = (struct control_setting){name, value};
    }
    return !x->error[0] && controlled(x, set(&x->control, x->name, settings));
}

void api_partition_set(struct exchange *x)
{
    if (apply_settings(x, control_partition_set))
        api_partitions(x);
}

void api_partition_remove(struct exchange *x)
{
    if (controlled(x, control_partition_remove(&x->control, x->name)))
        api_partitions(x);
}

void api_licenses(struct exchange *x)
{
    controlled(x, control_licenses_write(&x->control, &x->json));
}

void api_license_set(struct exchange *x)
{
    if (apply_settings(x, control_license_set))
        api_licenses(x);
}

void api_license_remove(struct exchange *x)
{
    if (controlled(x, control_license_remove(&x->control, x->name)))
        api_licenses(x);
}

void api_windows(struct exchange *x)
{
    controlled(x, control_windows_write(&x->control, &x->json));
}

void api_window_set(struct exchange *x)
{
    if (apply_settings(x, control_window_set))
        api_windows(x);
}

void api_window_remove(struct exchange *x)
{
    if (controlled(x, control_window_remove(&x->control, x->name)))
        api_windows(x);
}

void api_limits_set(struct exchange *x)
{
    if (apply_settings(x, control_limits_set))
        api_limits(x);
}
