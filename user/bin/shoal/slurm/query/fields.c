/* The values of a row, for squeue, sacct and scontrol. Each is a constant or a brief_text(). */
#include "fields.h"
#include "slurm/submit/waiting.h"

#include <abi/roles.h>
#include <jobs/store.h>
#include <sched/ranks.h>

#define NONE "(null)"

bool slurm_keeps_mib;

static const struct sched_spec *brief_of(const struct slurm_row *row)
{
    return &row->job->brief.spec;
}

struct sched_spec slurm_own_spec(const struct slurm_row *row)
{
    return sched_rank_spec(brief_of(row), row->rank);
}

/* With its paths and dependencies. It is empty if it is not the caller's to see. */
static const struct sched_spec *spec_of(const struct slurm_row *row)
{
    static struct control_spec stored;
    static uint64_t id;
    if (id == row->job->summary.row.id)
        return &stored.spec;
    control_spec_free(&stored);
    id = row->job->summary.row.id;
    if (control_job_spec(control(), id, &stored))
        stored.spec = (struct sched_spec){.items = ""};
    return &stored.spec;
}

static const char *note_or(const struct slurm_row *row, const char *key, const char *otherwise)
{
    const char *value = sched_spec_note(brief_of(row), key);
    return value ? value : otherwise;
}

const char *number_text(uint64_t value)
{
    return brief_text("%llu", (unsigned long long)value);
}

/* ---- who and what ---- */

static uint64_t raw_id(const struct slurm_row *row)
{
    const uint64_t id = row->job->summary.row.id;
    return row->job->indices && !row->indices ? sched_task_id(id, row->rank) : id;
}

static const char *step_suffix(const struct slurm_row *row)
{
    return row->step ? brief_text(".%s", slurm_step_text(row->step)) : "";
}

bool slurm_has_script(const struct slurm_row *row)
{
    return strcmp(note_or(row, SCHED_NOTE_SLURM, ""), "sbatch") == 0;
}

const char *get_raw_id(const struct slurm_row *row)
{
    return brief_text("%llu%s", (unsigned long long)raw_id(row), step_suffix(row));
}

const char *get_array_id(const struct slurm_row *row)
{
    return number_text(row->job->summary.row.id);
}

const char *get_index(const struct slurm_row *row)
{
    const uint32_t limit = brief_of(row)->max_running;
    if (!row->job->is_array)
        return "N/A";
    if (!row->indices)
        return number_text(sched_rank_index(row->job->indices, row->rank));
    return limit ? brief_text("%s%%%u", row->indices, limit) : row->indices;
}

const char *get_id(const struct slurm_row *row)
{
    if (!row->job->is_array)
        return get_raw_id(row);
    return brief_text(row->indices ? "%s_[%s]%s" : "%s_%s%s", get_array_id(row), get_index(row), step_suffix(row));
}

const char *get_name(const struct slurm_row *row)
{
    const char *title = sched_item_next(brief_of(row), SCHED_TITLE, NULL);
    if (row->step)
        return row->step->name;
    return title ? title : row->job->summary.row.name;
}

const char *get_partition(const struct slurm_row *row)
{
    const char *names = slurm_partition_of(brief_of(row));
    return row->node_count && strchr(names, ',') ? slurm_partition_on(names, row->nodes[0]) : names;
}

const char *get_user(const struct slurm_row *row)
{
    return slurm_user_name(cluster_user(row->job->summary.classes));
}

const char *get_uid(const struct slurm_row *row)
{
    return number_text(cluster_user(row->job->summary.classes));
}

const char *get_account(const struct slurm_row *row)
{
    return note_or(row, "account", slurm_user_name(cluster_user(row->job->summary.classes)));
}

const char *get_qos(const struct slurm_row *row)
{
    return note_or(row, "qos", "normal");
}

const char *get_comment(const struct slurm_row *row)
{
    return note_or(row, "comment", NONE);
}

const char *get_wckey(const struct slurm_row *row)
{
    return note_or(row, "wckey", NONE);
}

const char *get_cluster(const struct slurm_row *row)
{
    return slurm_cluster_name();
}

const char *get_priority(const struct slurm_row *row)
{
    return brief_text("%d", row->job->summary.row.priority);
}

const char *get_nice(const struct slurm_row *row)
{
    return brief_text("%d", (int32_t)brief_of(row)->nice);
}

/* ---- how it goes ---- */

const char *get_state(const struct slurm_row *row)
{
    return slurm_state_name(row->state);
}

const char *get_state_code(const struct slurm_row *row)
{
    return slurm_state_code(row->state);
}

const char *get_reason(const struct slurm_row *row)
{
    const struct job_row *job = &row->job->summary.row;
    switch (row->state) {
    case STATE_PENDING:
        return get_wait_reason(row);
    case STATE_CANCELLED:
        return job->state == JOB_FAILED && !job->failed ? "DependencyNeverSatisfied" : "None";
    case STATE_FAILED:
        return row->signal ? "RaisedSignal" : "NonZeroExitCode";
    case STATE_TIMEOUT:
        return "TimeLimit";
    case STATE_DEADLINE:
        return "DeadLine";
    case STATE_NODE_FAIL:
        return "NodeDown";
    case STATE_OUT_OF_MEMORY:
        return "OutOfMemory";
    default:
        return "None";
    }
}

const char *get_cause(const struct slurm_row *row)
{
    char text[CONTROL_TEXT_BYTES];
    struct control_end end = row->end;
    end.peak_bytes = row->peak_bytes;
    return row->state > STATE_CANCELLED && end.cause ? brief_text("%s", control_end_text(&end, text)) : "";
}

const char *get_exit_code(const struct slurm_row *row)
{
    return brief_text("%u:%u", row->status, slurm_shown_signal(row->signal));
}

const char *get_restarts(const struct slurm_row *row)
{
    return number_text(row->restarts);
}

uint64_t slurm_elapsed_s(const struct slurm_row *row)
{
    const uint64_t end_s = row->end_s || row->state >= STATE_COMPLETED ? row->end_s : (uint64_t)time(NULL);
    return row->start_s && end_s > row->start_s ? end_s - row->start_s : 0;
}

uint64_t slurm_limit_s(const struct slurm_row *row)
{
    if (row->step)
        return row->step->limit_s;
    const uint64_t limit_s = (slurm_own_spec(row).timeout_ms + 999) / 1000, cutoff_s = sched_cutoff_s(brief_of(row));
    const bool is_lowered = row->start_s && row->start_s < cutoff_s && (!limit_s || row->start_s + limit_s > cutoff_s);
    return is_lowered ? cutoff_s - row->start_s : limit_s;
}

const char *get_min_time(const struct slurm_row *row)
{
    return brief_of(row)->min_timeout_s ? slurm_duration(brief_of(row)->min_timeout_s, false) : "N/A";
}

uint64_t slurm_start_s(const struct slurm_row *row)
{
    return row->state == STATE_PENDING ? slurm_forecast_s(row) : row->start_s;
}

uint64_t slurm_end_s(const struct slurm_row *row)
{
    if (row->state >= STATE_COMPLETED)
        return row->end_s;
    return slurm_start_s(row) && slurm_limit_s(row) ? slurm_start_s(row) + slurm_limit_s(row) : 0;
}

uint64_t slurm_eligible_s(const struct slurm_row *row)
{
    const uint64_t begin_s = slurm_own_spec(row).begin_s, submitted_s = row->job->summary.row.submitted_s;
    if (list_has("JobHeldUser,JobHeldAdmin,Dependency", get_reason(row)))
        return 0;
    return begin_s > submitted_s ? begin_s : submitted_s;
}

uint64_t slurm_pending_s(const struct slurm_row *row)
{
    const uint64_t from_s = row->job->summary.row.submitted_s, end_s = row->end_s ? row->end_s : (uint64_t)time(NULL);
    const uint64_t until_s = row->start_s ? row->start_s : end_s;
    return until_s > from_s ? until_s - from_s : 0;
}

const char *get_deadline(const struct slurm_row *row)
{
    return slurm_date(sched_deadline_s(brief_of(row)), "N/A");
}

static const char *relative_format(const struct tm *date)
{
    struct tm today;
    if (!localtime_r(&(time_t){time(NULL)}, &today) || date->tm_year != today.tm_year)
        return "%e %b %Y";
    static const char *const near[] = {"Ystday %H:%M", "%H:%M:%S", "Tomorr %H:%M"};
    const int days = date->tm_yday - today.tm_yday;
    if (days >= -1 && days <= 1)
        return near[days + 1];
    return days > 0 && days < 7 ? "%a %H:%M" : "%e %b %H:%M";
}

static const char *date_format(const struct tm *date)
{
    const char *format = getenv("SLURM_TIME_FORMAT");
    if (format && strcmp(format, "relative") == 0)
        return relative_format(date);
    return format && strchr(format, '%') ? format : "%Y-%m-%dT%H:%M:%S";
}

const char *slurm_date(uint64_t unix_s, const char *if_zero)
{
    char text[256];
    const time_t seconds = (time_t)unix_s;
    struct tm tm;
    if (!unix_s || !localtime_r(&seconds, &tm) || !strftime(text, sizeof text, date_format(&tm), &tm))
        return if_zero;
    return brief_text("%s", text);
}

const char *slurm_duration(uint64_t seconds, bool is_padded)
{
    char text[SLURM_VALUE_BYTES];
    return brief_text("%s", slurm_duration_text(seconds, is_padded, text));
}

/* ---- resources ---- */

const char *get_node_list(const struct slurm_row *row)
{
    return row->node_count ? slurm_node_list(row->nodes, row->node_count) : "";
}

const char *get_batch_host(const struct slurm_row *row)
{
    return row->node_count ? slurm_node_list(row->nodes, 1) : "n/a";
}

/* Of the job's tasks, those that the row stands for. */
static uint32_t ranks_of(const struct slurm_row *row)
{
    return row->job->is_array || row->step ? 1 : row->job->summary.row.count;
}

uint32_t slurm_node_count(const struct slurm_row *row)
{
    if (row->node_count)
        return row->node_count;
    return brief_of(row)->allocation ? ranks_of(row) : 1;
}

const char *get_node_count(const struct slurm_row *row)
{
    return number_text(slurm_node_count(row));
}

const char *get_max_nodes(const struct slurm_row *row)
{
    return number_text(brief_of(row)->max_nodes ? brief_of(row)->max_nodes : slurm_node_count(row));
}

static uint32_t rank_cpus(const struct slurm_row *row)
{
    const uint32_t millicores = brief_of(row)->millicores;
    return millicores ? (millicores + 999) / 1000 : 1;
}

uint32_t slurm_cpus(const struct slurm_row *row)
{
    uint32_t cpus = 0;
    if (row->step && row->step->id != STEP_BATCH)
        return row->step->cpus;
    for (uint32_t i = 0; brief_of(row)->exclusive && i < row->node_count; i++)
        cpus += slurm_node(row->nodes[i])->millicores / 1000;
    return cpus ? cpus : rank_cpus(row) * ranks_of(row);
}

const char *get_cpus(const struct slurm_row *row)
{
    return number_text(slurm_cpus(row));
}

const char *get_node_cpus(const struct slurm_row *row)
{
    return number_text(rank_cpus(row));
}

const char *get_tasks(const struct slurm_row *row)
{
    const char *noted = sched_spec_note(brief_of(row), "tasks");
    if (!row->step && noted && brief_of(row)->min_nodes) /* the note counts with the minimum */
        return number_text(strtoull(noted, NULL, 10) / brief_of(row)->min_nodes * ranks_of(row));
    if (row->step)
        return number_text(row->step->tasks);
    return note_or(row, "tasks", number_text(ranks_of(row)));
}

const char *get_cpus_per_task(const struct slurm_row *row)
{
    return note_or(row, "cpus-per-task", "1");
}

uint64_t slurm_memory_bytes(const struct slurm_row *row)
{
    return slurm_own_spec(row).memory_bytes;
}

static const char *memory_text(uint64_t bytes)
{
    char text[SLURM_VALUE_BYTES];
    const uint64_t mib = (bytes + (1u << 20) - 1) >> 20;
    if (slurm_keeps_mib && mib)
        return brief_text("%sM", number_text(mib));
    return brief_text("%s", slurm_size_text(mib, text));
}

const char *get_memory(const struct slurm_row *row)
{
    return memory_text(slurm_memory_bytes(row));
}

const char *get_tmp(const struct slurm_row *row)
{
    return memory_text((uint64_t)brief_of(row)->scratch_mib << 20);
}

const char *get_tres(const struct slurm_row *row)
{
    const uint64_t bytes = slurm_memory_bytes(row) * ranks_of(row);
    return brief_text("cpu=%u%s%s,node=%u", slurm_cpus(row), bytes ? ",mem=" : "", bytes ? memory_text(bytes) : "",
                      slurm_node_count(row));
}

/* ---- what only the whole specification has ---- */

const char *get_directory(const struct slurm_row *row)
{
    const char *directory = sched_spec_directory(spec_of(row));
    return directory ? directory : NONE;
}

const char *get_command(const struct slurm_row *row)
{
    return note_or(row, "script",
                   sched_spec_note(brief_of(row), SCHED_NOTE_SLURM) ? NONE : row->job->summary.row.command);
}

/* The pattern itself while it cannot be expanded yet. */
static const char *stream_of(const struct slurm_row *row, char tag, const char *otherwise)
{
    char path[STORE_PATH_MAX];
    const char *pattern = sched_item_next(spec_of(row), tag, NULL);
    const struct pattern_values values = {.id = raw_id(row),
                                          .job = row->job->summary.row.id,
                                          .index = sched_rank_index(row->job->indices, row->rank),
                                          .rank = row->job->indices ? 0 : row->rank,
                                          .name = get_name(row),
                                          .owner = get_user(row),
                                          .node = row->node_count ? get_batch_host(row) : "%N"};
    if (!pattern)
        return otherwise;
    return brief_text("%s", !row->indices && pattern_expand(pattern, &values, path, sizeof path) ? path : pattern);
}

const char *get_stdin(const struct slurm_row *row)
{
    return stream_of(row, SCHED_STDIN, "/dev/null");
}

const char *get_stdout(const struct slurm_row *row)
{
    return stream_of(row, SCHED_STDOUT, NONE);
}

const char *get_stderr(const struct slurm_row *row)
{
    return stream_of(row, SCHED_STDERR, get_stdout(row));
}

const char *get_dependency(const struct slurm_row *row)
{
    const char *text = row->state == STATE_PENDING ? slurm_dependency_text(spec_of(row)) : "";
    return text[0] ? text : NONE;
}

const char *get_features(const struct slurm_row *row)
{
    const struct sched_spec *spec = spec_of(row);
    FILE *out = collect_begin();
    SCHED_EACH_ITEM(constraint, spec, SCHED_REQUIRE)
    {
        if (sched_name_span(constraint) != strlen("node") || strncmp(constraint, "node", strlen("node")) != 0)
            fprintf(out, "&%s", constraint);
    }
    const char *text = collect_end(out);
    return text[0] ? text + 1 : NONE;
}

static const char *constrained_nodes(const struct slurm_row *row, const char *prefix, bool matches)
{
    const struct sched_spec *spec = spec_of(row);
    struct node_set nodes = {0};
    SCHED_EACH_ITEM(constraint, spec, SCHED_REQUIRE)
    {
        if (strncmp(constraint, prefix, strlen(prefix)) != 0)
            continue;
        EACH_NODE_OF (node, slurm_nodes())
            if (sched_labels_match(slurm_node(node), constraint) == matches)
                node_set_add(&nodes, node);
    }
    return node_set_is_empty(&nodes) ? "" : slurm_set_list(&nodes);
}

const char *get_required_nodes(const struct slurm_row *row)
{
    return constrained_nodes(row, "node=", true);
}

const char *get_excluded_nodes(const struct slurm_row *row)
{
    return constrained_nodes(row, "node!=", false);
}
