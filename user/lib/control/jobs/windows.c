/* Maintenance windows. */
#include <base/try.h>
#include <base/vector.h>
#include <control/plans.h>

#include "../private.h"

#define LEAD_DEFAULT_S 300u

static uint64_t now_s(void)
{
    return os_clock(CLOCK_ID_REALTIME_NS) / 1000000000;
}

bool control_window_has_begun(const struct job_window_row *row)
{
    return row->start_s <= now_s();
}

static err_t read_window(struct control *c, uint32_t index, struct job_window_row *row)
{
    uint32_t bytes;
    return SCHEDULER_CALL(c, window, index, row, sizeof *row, &bytes);
}

err_t control_windows(struct control *c, struct job_window_row **rows_out, uint32_t *count)
{
    struct job_window_row row;
    err_t err;
    *rows_out = NULL;
    for (*count = 0;; ++*count) {
        err = read_window(c, *count, &row);
        if (err)
            break;
        if (!GROW_ARRAY(rows_out, *count, 1, realloc))
            return control_fail(c, E_NO_MEMORY, "out of memory");
        uint32_t at = *count;
        for (; at && (*rows_out)[at - 1].start_s > row.start_s; at--)
            (*rows_out)[at] = (*rows_out)[at - 1];
        (*rows_out)[at] = row;
    }
    return policy_list_result(err);
}

static err_t find_window(struct control *c, const char *name, struct job_window_row *row)
{
    c->intent = JOB_INTENT_CHANGE;
    for (uint32_t i = 0;; i++) {
        const err_t err = read_window(c, i, row);
        if (err || strcmp(row->name, name) == 0)
            return err;
    }
}

/* ---- settings ---- */

static err_t read_moment(struct control *c, const struct control_setting *setting, uint64_t *time_s_out)
{
    uint32_t time_s;
    if (!sched_read_begin(setting->value, now_s(), &time_s))
        return control_fail(
            c, E_INVALID,
            "invalid %s '%.70s': expected a time in UTC such as 2030-01-31T18:00, a delay such as +2h, or now",
            setting->key, setting->value);
    *time_s_out = time_s ? time_s : now_s();
    return E_OK;
}

static err_t read_span(struct control *c, const struct control_setting *setting, uint32_t *span_s_out)
{
    uint64_t ms;
    if (!sched_read_time(setting->value, &ms) || ms / 1000 >= UINT32_MAX)
        return control_fail(c, E_INVALID, "invalid %s '%.70s': expected a time such as 90s, 30m, 2h or 1d",
                            setting->key, setting->value);
    *span_s_out = (uint32_t)((ms + 999) / 1000);
    return E_OK;
}

/* `setting` is end or duration. */
static err_t apply_end(struct control *c, const struct control_setting *setting, struct job_window_row *row)
{
    uint32_t span_s = 0;
    row->end_s = 0;
    if (strcmp(setting->value, "none") == 0)
        return E_OK;
    if (strcmp(setting->key, "end") == 0)
        return read_moment(c, setting, &row->end_s);
    const err_t err = read_span(c, setting, &span_s);
    row->end_s = row->start_s + span_s;
    return err;
}

/* A window that gets only a new start keeps its duration. */
static err_t apply_settings(struct control *c, const struct control_setting *setting, struct job_window_row *row)
{
    const uint64_t old_start_s = row->start_s;
    const struct control_setting *end = NULL;
    bool has_nodes = old_start_s != 0;
    err_t err = E_OK;
    for (; !err && setting->key; setting++) {
        if (strcmp(setting->key, "nodes") == 0) {
            err = policy_read_nodes(c, setting->value, &row->nodes);
            has_nodes = setting->value[0] != 0;
        } else if (strcmp(setting->key, "start") == 0) {
            err = read_moment(c, setting, &row->start_s);
        } else if (strcmp(setting->key, "lead") == 0) {
            err = read_span(c, setting, &row->lead_s);
        } else if (strcmp(setting->key, "end") == 0 || strcmp(setting->key, "duration") == 0) {
            if (end)
                err = control_fail(c, E_INVALID, "give either an end or a duration, once");
            else
                err = E_OK;
            end = setting;
        } else {
            err = control_fail(c, E_INVALID, "unknown setting '%.40s': expected nodes, start, end, duration or lead",
                               setting->key);
        }
    }
    if (!err && (!has_nodes || !row->start_s || (!old_start_s && !end)))
        return control_fail(c, E_INVALID, "a maintenance window needs nodes, a start, and an end or a duration");
    if (row->end_s)
        row->end_s = row->start_s + (row->end_s - old_start_s);
    if (err || !end)
        return err;
    return apply_end(c, end, row);
}

/* ---- changes ---- */

static err_t store_window(struct control *c, const struct job_window_row *row, bool removes)
{
    char refusal[JOB_TEXT_MAX + 1] = "";
    return policy_change_result(c, SCHEDULER_CALL(c, set_window, row, sizeof *row, removes, refusal), row->name,
                                refusal);
}

err_t control_window_set(struct control *c, const char *name, const struct control_setting *settings)
{
    struct job_window_row row;
    err_t err = find_window(c, name, &row);
    if (err && err != E_NOT_FOUND)
        return err;
    if (err)
        row = (struct job_window_row){.lead_s = LEAD_DEFAULT_S};
    if (strlcpy(row.name, name, sizeof row.name) >= sizeof row.name)
        return control_fail(c, E_INVALID, "a window's name has up to %u characters", JOB_WINDOW_NAME_MAX);
    TRY(apply_settings(c, settings, &row));
    TRY(store_window(c, &row, false));
    if (!find_window(c, name, &row) && row.overrunning)
        control_warn(c, "%u task%s may still run during the window %s; `placements` lists each node's tasks",
                     row.overrunning, row.overrunning == 1 ? "" : "s", name);
    return E_OK;
}

err_t control_window_remove(struct control *c, const char *name)
{
    struct job_window_row row;
    const err_t err = find_window(c, name, &row);
    if (err == E_NOT_FOUND)
        return control_fail(c, err, "%.70s: no such window; `job windows` lists them", name);
    if (err)
        return err;
    return store_window(c, &row, true);
}

static void window_json(struct json *j, const struct job_window_row *row)
{
    json_object(j, NULL);
    json_string(j, "name", row->name);
    json_bool(j, "active", control_window_has_begun(row));
    json_uint(j, "start", row->start_s);
    json_uint(j, "end", row->end_s);
    json_uint(j, "lead_ms", row->lead_s * 1000ull);
    json_uint(j, "overrunning", row->overrunning);
    json_bool(j, "all_nodes", !row->nodes.is_listed);
    json_array(j, "nodes");
    for (uint32_t i = 0; i < row->nodes.count; i++)
        json_uint(j, NULL, row->nodes.numbers[i]);
    json_end(j);
    json_end(j);
}

err_t control_windows_write(struct control *c, struct json *j)
{
    struct job_window_row *rows;
    uint32_t count;
    const err_t err = control_windows(c, &rows, &count);
    if (!err) {
        json_array(j, NULL);
        for (uint32_t i = 0; i < count; i++)
            window_json(j, &rows[i]);
        json_end(j);
    }
    free(rows);
    return err;
}
