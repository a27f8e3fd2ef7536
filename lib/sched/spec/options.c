/* The options of a job, shared by flags and job files. */
#include <base/format.h>
#include <sched/container.h>
#include <sched/dependency.h>
#include <sched/indices.h>
#include <sched/licenses.h>
#include <sched/mail.h>
#include <sched/node_ranges.h>
#include <stdckdint.h>
#include <string.h>

#include "calendar.h"

#define MIB (1ull << 20)

struct unit {
    const char *name; /* lower case; NULL ends a list */
    uint64_t scale;
};

static bool matches(const char *text, const char *lower)
{
    for (; *lower; text++, lower++)
        if ((*text >= 'A' && *text <= 'Z' ? *text - 'A' + 'a' : *text) != *lower)
            return false;
    return !*text;
}

/* A decimal number with an optional fraction, times the scale of the unit that follows it. */
static bool read_quantity(const char *text, const struct unit *units, uint64_t *out)
{
    uint64_t value = 0, divisor = 1;
    uint32_t digits = 0;
    for (bool fraction = false; (*text >= '0' && *text <= '9') || (*text == '.' && !fraction); text++) {
        fraction |= *text == '.';
        if (*text == '.')
            continue;
        if (++digits > 18)
            return false;
        value = value * 10 + (uint64_t)(*text - '0');
        divisor *= fraction ? 10 : 1;
    }
    text += strspn(text, " ");
    while (units->name && !matches(text, units->name))
        units++;
    if (!digits || !units->name || ckd_mul(&value, value, units->scale))
        return false;
    *out = value / divisor;
    return true;
}

static bool read_integer(const char *text, uint32_t min, uint32_t max, uint32_t *out)
{
    static const struct unit none[] = {{"", 1}, {0}};
    uint64_t value;
    if (strchr(text, '.') || !read_quantity(text, none, &value) || value < min || value > max)
        return false;
    *out = (uint32_t)value;
    return true;
}

static bool is_name(const char *text)
{
    return text[0] && text[0] != '-' && !text[sched_name_span(text)] && strlen(text) <= JOB_NAME_MAX;
}

static bool is_job_name(const char *text)
{
    return is_name(text) && text[strspn(text, "0123456789")];
}

static bool set_name(struct sched_draft *d, const char *value)
{
    d->spec.named = true;
    return is_job_name(value) && sched_draft_add(d, SCHED_NAME, value);
}

static bool set_count(struct sched_draft *d, const char *value)
{
    return read_integer(value, 1, JOB_TASKS_MAX, &d->spec.count);
}

static bool read_size(const char *value, uint64_t *bytes)
{
    static const struct unit units[] = {{"", 1},           {"k", 1024},        {"kb", 1024},     {"kib", 1024},
                                        {"m", MIB},        {"mb", MIB},        {"mib", MIB},     {"g", MIB << 10},
                                        {"gb", MIB << 10}, {"gib", MIB << 10}, {"t", MIB << 20}, {0}};
    return read_quantity(value, units, bytes) && *bytes >= MIB;
}

static bool set_memory(struct sched_draft *d, const char *value)
{
    return read_size(value, &d->spec.memory_bytes);
}

static bool set_scratch(struct sched_draft *d, const char *value)
{
    uint64_t bytes;
    if (!read_size(value, &bytes) || bytes > (uint64_t)MIB << 29)
        return false;
    d->spec.scratch_mib = (uint32_t)((bytes + MIB - 1) / MIB);
    return true;
}

static bool set_cpu(struct sched_draft *d, const char *value)
{
    static const struct unit units[] = {{"", 1000}, {"m", 1}, {0}};
    uint64_t millicores;
    if (!read_quantity(value, units, &millicores) || millicores < 10 || millicores > 4096000)
        return false;
    d->spec.millicores = (uint32_t)millicores;
    return true;
}

/* Up to six digits, followed by `end`. Moves *text past both. */
static bool read_field(const char **text, char end, uint64_t *out)
{
    const size_t digits = strspn(*text, "0123456789");
    if (!digits || digits > 6 || (*text)[digits] != end)
        return false;
    for (*out = 0; **text != end; ++*text)
        *out = *out * 10 + (uint64_t)(**text - '0');
    ++*text;
    return true;
}

/* [DAYS-]HOURS:MINUTES:SECONDS. Two fields are refused: 01:30 is 90 minutes on a clock, and 90 seconds in Slurm. */
static bool read_clock_time(const char *text, uint64_t *ms_out)
{
    uint64_t days = 0, hours, minutes, seconds;
    (void)read_field(&text, '-', &days);
    if (!read_field(&text, ':', &hours) || !read_field(&text, ':', &minutes) || !read_field(&text, 0, &seconds))
        return false;
    *ms_out = (((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1000;
    return true;
}

bool sched_read_time(const char *text, uint64_t *ms_out)
{
    static const struct unit units[] = {{"", 1000},     {"ms", 1},      {"s", 1000},     {"m", 60000},
                                        {"min", 60000}, {"h", 3600000}, {"d", 86400000}, {0}};
    return read_quantity(text, units, ms_out) || read_clock_time(text, ms_out);
}

/* HH:MM[:SS] */
static bool read_time_of_day(const char *text, uint64_t *s_out)
{
    uint64_t hours, minutes, seconds = 0;
    if (!read_field(&text, ':', &hours))
        return false;
    if (!read_field(&text, 0, &minutes) && !(read_field(&text, ':', &minutes) && read_field(&text, 0, &seconds)))
        return false;
    *s_out = (hours * 60 + minutes) * 60 + seconds;
    return hours < 24 && minutes < 60 && seconds < 60;
}

static bool read_date(const char *text, uint64_t *s_out)
{
    uint64_t year, month, day, days, seconds = 0;
    if (!read_field(&text, '-', &year) || !read_field(&text, '-', &month))
        return false;
    const bool has_time = read_field(&text, 'T', &day) || read_field(&text, ' ', &day);
    if (!(has_time ? read_time_of_day(text, &seconds) : read_field(&text, 0, &day)) ||
        !days_of((struct date){(uint32_t)year, (uint32_t)month, (uint32_t)day}, &days))
        return false;
    *s_out = days * DAY_MINUTES * 60 + seconds;
    return true;
}

bool sched_read_begin(const char *text, uint64_t now_s, uint32_t *begin_s_out)
{
    const uint64_t day_s = DAY_MINUTES * 60ull;
    uint64_t value = 0;
    if (text[0] == '@')
        return read_integer(text + 1, 0, UINT32_MAX, begin_s_out);
    if (text[0] == '+' && sched_read_time(text + 1, &value))
        value = now_s + value / 1000 + (value % 1000 != 0);
    else if (read_time_of_day(text, &value))
        value = now_s + (value + day_s - now_s % day_s) % day_s;
    else if (!matches(text, "now") && !read_date(text, &value))
        return false;
    *begin_s_out = (uint32_t)value;
    return value <= UINT32_MAX;
}

static bool set_timeout(struct sched_draft *d, const char *value)
{
    d->spec.timeout_ms = 0;
    return matches(value, "none") || (sched_read_time(value, &d->spec.timeout_ms) && d->spec.timeout_ms);
}

static bool set_min_timeout(struct sched_draft *d, const char *value)
{
    uint64_t ms = 0;
    if (!matches(value, "none") && (!sched_read_time(value, &ms) || !ms || ms > UINT32_MAX * 1000ull))
        return false;
    d->spec.min_timeout_s = (uint32_t)((ms + 999) / 1000);
    return true;
}

/* At most a day. The field's 0 means the default, so a time of 0 becomes 1 ms. */
static bool read_wait(const char *text, uint32_t *ms_out)
{
    uint64_t ms;
    if (!sched_read_time(text, &ms) || ms > 86400000)
        return false;
    *ms_out = ms ? (uint32_t)ms : 1;
    return true;
}

static bool set_grace(struct sched_draft *d, const char *value)
{
    return read_wait(value, &d->spec.grace_ms);
}

static bool set_health_wait(struct sched_draft *d, const char *value)
{
    return read_wait(value, &d->spec.health_wait_ms) && d->spec.health_wait_ms >= 1000;
}

static bool set_health(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_HEALTH, matches(value, SCHED_NONE) ? SCHED_NONE : value);
}

static bool set_health_interval(struct sched_draft *d, const char *value)
{
    return read_wait(value, &d->spec.health_interval_ms) && d->spec.health_interval_ms >= 100;
}

static bool set_health_timeout(struct sched_draft *d, const char *value)
{
    return read_wait(value, &d->spec.health_timeout_ms) && d->spec.health_timeout_ms >= 100;
}

static bool set_health_retries(struct sched_draft *d, const char *value)
{
    return read_integer(value, 1, 1000000, &d->spec.health_retries);
}

static bool set_stop_signal(struct sched_draft *d, const char *value)
{
    d->spec.stop_signal = sched_signal_number(value);
    return d->spec.stop_signal != 0;
}

static bool add_port(struct sched_draft *d, const char *value)
{
    if (strchr(value, ':'))
        return sched_draft_fail(
            d, "invalid port '%.70s': ports are not mapped; name the one that the program listens on", value);
    return matches(value, SCHED_NONE) ||
           (sched_ports_read(value, &(struct sched_ports){0}) && sched_draft_add(d, SCHED_PORT, value));
}

static bool add_volume(struct sched_draft *d, const char *value)
{
    uint32_t count = 0;
    if (matches(value, SCHED_NONE))
        return d->drops_volumes = true;
    char buffer[sizeof(struct sched_volume)];
    if (d->rename_volume)
        value = d->rename_volume(value, buffer, sizeof buffer);
    const char *why = sched_volume_read(value, &(struct sched_volume){0});
    SCHED_EACH_ITEM(other, &d->spec, SCHED_VOLUME)
    {
        if (sched_volumes_share_target(value, other))
            why = "another volume has the same second path";
        if (++count == SCHED_VOLUMES_MAX)
            return sched_draft_fail(d, "a job has at most %u volumes", SCHED_VOLUMES_MAX);
    }
    if (why)
        return sched_draft_fail(d, "invalid volume '%.70s': %s", value, why);
    return sched_draft_add(d, SCHED_VOLUME, value);
}

static bool set_overlap(struct sched_draft *d, const char *value)
{
    d->spec.overlap = matches(value, "yes") ? SCHED_OVERLAP_YES : SCHED_OVERLAP_NO;
    return matches(value, "yes") || matches(value, "no");
}

static bool set_max_running(struct sched_draft *d, const char *value)
{
    d->spec.max_running = 0;
    return matches(value, "none") || read_integer(value, 1, JOB_TASKS_MAX, &d->spec.max_running);
}

static bool set_max_fails(struct sched_draft *d, const char *value)
{
    return read_integer(value, 1, JOB_TASKS_MAX, &d->spec.max_fails);
}

static bool set_cron(struct sched_draft *d, const char *value)
{
    return sched_cron_next(value, 0) && sched_draft_add(d, SCHED_CRON, value);
}

static bool set_each(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_LIST, value);
}

static bool set_restart(struct sched_draft *d, const char *value)
{
    for (d->spec.restart = JOB_RESTART_NEVER; d->spec.restart <= (uint8_t)JOB_RESTART_ALWAYS; d->spec.restart++)
        if (matches(value, sched_restart_text(d->spec.restart)))
            return true;
    return false;
}

static bool set_retries(struct sched_draft *d, const char *value)
{
    return read_integer(value, 0, 1000000, &d->spec.retries);
}

static bool set_priority(struct sched_draft *d, const char *value)
{
    uint32_t magnitude;
    if (!read_integer(value + (value[0] == '-'), 0, 1000, &magnitude))
        return false;
    d->spec.priority = value[0] == '-' ? -(int32_t)magnitude : (int32_t)magnitude;
    return true;
}

static bool set_placement(struct sched_draft *d, const char *value)
{
    d->spec.pack = matches(value, "pack");
    return d->spec.pack || matches(value, "spread");
}

static bool set_per_node(struct sched_draft *d, const char *value)
{
    return read_integer(value, 1, JOB_TASKS_MAX, &d->spec.per_node);
}

static bool set_node(struct sched_draft *d, const char *value)
{
    char constraint[sizeof "node=" + JOB_NAME_MAX];
    base_format(constraint, sizeof constraint, "node=%s", value);
    return is_name(value) && sched_draft_add(d, SCHED_REQUIRE, constraint);
}

static bool add_constraint(struct sched_draft *d, const char *value)
{
    const char *rest = value + sched_name_span(value), *equals = rest + (*rest == '!');
    bool valid = rest != value && (!*rest || (*equals == '=' && is_name(equals + 1)));
    if (sched_node_ranges_of(value))
        valid = sched_node_ranges_read(sched_node_ranges_of(value), &(struct node_set){0});
    return valid && sched_draft_add(d, SCHED_REQUIRE, value);
}

static bool add_avoid(struct sched_draft *d, const char *value)
{
    return is_job_name(value) && sched_draft_add(d, SCHED_AVOID, value);
}

static bool add_dependency(struct sched_draft *d, char tag, const char *value)
{
    return sched_dependency_read(tag, value, &(struct sched_dependency){0}) && sched_draft_add(d, tag, value);
}

static bool add_after(struct sched_draft *d, const char *value)
{
    return add_dependency(d, SCHED_AFTER, value);
}

static bool add_after_any(struct sched_draft *d, const char *value)
{
    return add_dependency(d, SCHED_AFTER_ANY, value);
}

static bool add_env(struct sched_draft *d, const char *value)
{
    uint32_t span = sched_name_span(value);
    return span && value[span] == '=' && sched_draft_add(d, SCHED_ENV, value);
}

static bool add_file(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_FILE, value);
}

static bool set_image(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_IMAGE, value);
}

static bool set_directory(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_GIVEN_DIRECTORY, value);
}

static bool read_switch(const char *value, uint32_t *on_out)
{
    *on_out = matches(value, "yes") || matches(value, "true");
    return *on_out || matches(value, "no") || matches(value, "false");
}

static bool add_after_start(struct sched_draft *d, const char *value)
{
    return add_dependency(d, SCHED_AFTER_START, value);
}

static bool add_after_failure(struct sched_draft *d, const char *value)
{
    return add_dependency(d, SCHED_AFTER_FAILURE, value);
}

static bool add_after_rank(struct sched_draft *d, const char *value)
{
    return add_dependency(d, SCHED_AFTER_RANK, value);
}

static bool set_partition(struct sched_draft *d, const char *value)
{
    const char *name = value;
    while (sched_name_span(name) && name[sched_name_span(name)] == ',')
        name += sched_name_span(name) + 1;
    return is_name(name) && sched_draft_add(d, SCHED_PARTITION, value);
}

static bool set_licenses(struct sched_draft *d, const char *value)
{
    struct sched_license_list list;
    return strcmp(value, SCHED_NONE) == 0 ||
           (sched_licenses_read(value, &list) && sched_draft_add(d, SCHED_LICENSES, value));
}

static bool set_after_either(struct sched_draft *d, const char *value)
{
    return read_switch(value, &d->spec.after_either);
}

static bool set_deadline(struct sched_draft *d, const char *value)
{
    uint32_t time_s;
    return matches(value, "none") ||
           (sched_read_begin(value, 1, &time_s) && time_s && sched_draft_add(d, SCHED_END_BY, value));
}

static bool set_nice(struct sched_draft *d, const char *value)
{
    if (!read_integer(value + (value[0] == '-' || value[0] == '+'), 0, INT32_MAX, &d->spec.nice))
        return false;
    if (value[0] == '-')
        d->spec.nice = -d->spec.nice;
    return true;
}

static bool set_singleton(struct sched_draft *d, const char *value)
{
    return read_switch(value, &d->spec.singleton);
}

static bool set_hold(struct sched_draft *d, const char *value)
{
    return read_switch(value, &d->spec.hold);
}

static bool set_begin(struct sched_draft *d, const char *value)
{
    return sched_read_begin(value, 0, &(uint32_t){0}) && sched_draft_add(d, SCHED_BEGIN, value);
}

/* SIGNAL@TIME[:TARGET] */
static bool set_warn(struct sched_draft *d, const char *value)
{
    char text[48], *last = NULL;
    if ((size_t)base_format(text, sizeof text, "%s", value) >= sizeof text)
        return false;
    char *time = strchr(text, '@');
    if (!time)
        return false;
    *time++ = 0;
    for (char *at = time; *at; at++)
        if (*at == ':')
            last = at;
    uint32_t target;
    if (last && sched_read_signal_target(last + 1, &target)) {
        d->spec.warn_target = target;
        *last = 0;
    }
    d->spec.warn_signal = sched_signal_number(text);
    return d->spec.warn_signal && read_wait(time, &d->spec.warn_ms);
}

static bool set_mpi(struct sched_draft *d, const char *value)
{
    return read_switch(value, &d->spec.mpi);
}

static bool set_movable(struct sched_draft *d, const char *value)
{
    return read_switch(value, &d->spec.movable);
}

static bool set_checkpoint(struct sched_draft *d, const char *value)
{
    d->spec.movable |= !sched_draft_has(d, "movable");
    return read_wait(value, &d->spec.checkpoint_ms) && d->spec.checkpoint_ms >= 1000;
}

static bool set_undo(struct sched_draft *d, const char *value)
{
    for (d->spec.undo = SCHED_UNDO_AUTO; d->spec.undo <= SCHED_UNDO_NEVER; d->spec.undo++)
        if (matches(value, sched_undo_text(d->spec.undo)))
            return true;
    return false;
}

static bool set_inherit_env(struct sched_draft *d, const char *value)
{
    return read_switch(value, &d->inherits_env);
}

static bool set_env_file(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_ENV_FILE, value);
}

static bool set_input(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_STDIN, value);
}

static bool set_output(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_STDOUT, value);
}

static bool set_error(struct sched_draft *d, const char *value)
{
    return sched_draft_add(d, SCHED_STDERR, value);
}

static bool set_append(struct sched_draft *d, const char *value)
{
    return read_switch(value, &d->spec.append);
}

/* Other users see it on their terminals. */
static bool is_printable(const char *text)
{
    for (; *text; text++)
        if ((uint8_t)*text < ' ' || *text == 0x7f)
            return false;
    return true;
}

static bool set_title(struct sched_draft *d, const char *value)
{
    return is_printable(value) && strlen(value) <= JOB_TEXT_MAX && sched_draft_add(d, SCHED_TITLE, value);
}

static bool add_note(struct sched_draft *d, const char *value)
{
    const uint32_t span = sched_name_span(value);
    return span && value[span] == '=' && is_printable(value) && sched_draft_add(d, SCHED_NOTE, value);
}

static bool set_indices(struct sched_draft *d, const char *value)
{
    d->spec.count = sched_indices_count(value);
    return d->spec.count && sched_draft_add(d, SCHED_INDICES, value);
}

static bool set_nodes(struct sched_draft *d, const char *value)
{
    d->spec.allocation = d->spec.mpi = d->spec.per_node = 1;
    uint64_t min;
    if (!read_field(&value, '-', &min))
        return read_integer(value, 1, CLUSTER_NODES_MAX, &d->spec.count);
    d->spec.count = d->spec.min_nodes = (uint32_t)min;
    return min && read_integer(value, d->spec.count, CLUSTER_NODES_MAX, &d->spec.max_nodes);
}

static bool set_exclusive(struct sched_draft *d, const char *value)
{
    return read_switch(value, &d->spec.exclusive);
}

static bool set_rerun_lost(struct sched_draft *d, const char *value)
{
    uint32_t is_asked;
    if (!read_switch(value, &is_asked))
        return false;
    d->spec.rerun_lost = is_asked ? SCHED_RERUN_ASKED : SCHED_RERUN_NO;
    return true;
}

static bool set_mail_type(struct sched_draft *d, const char *value)
{
    return sched_mail_types_read(value, &d->spec.mail_types);
}

static bool set_mail_user(struct sched_draft *d, const char *value)
{
    return sched_mail_users_are_valid(value) && sched_draft_add(d, SCHED_MAIL_USERS, value);
}

static const struct option {
    const char *key;
    bool (*set)(struct sched_draft *d, const char *value);
    bool repeats;
    const char *expected;
} options[] = {
    {"name", set_name, false, "up to 63 letters, digits, '.', '_' or '-', and not only digits"},
    {"count", set_count, false, "a number from 1 to 1000000"},
    {"mem", set_memory, false, "a size of at least 1M, such as 64M or 1.5G"},
    {"cpu", set_cpu, false, "a number of cores from 0.01 to 4096"},
    {"timeout", set_timeout, false, "a time such as 500ms, 30s, 5m, 2h or 01:30:00"},
    {"min-timeout", set_min_timeout, false, "a time such as 30s, 5m, 2h or 01:30:00, or none"},
    {"restart", set_restart, false, "never, on-failure or always"},
    {"retries", set_retries, false, "a number from 0 to 1000000"},
    {"priority", set_priority, false, "a number from -1000 to 1000"},
    {"placement", set_placement, false, "spread or pack"},
    {"per-node", set_per_node, false, "a number from 1 to 1000000"},
    {"node", set_node, false, "a node's name or number"},
    {"require", add_constraint, true, "LABEL, LABEL=VALUE or LABEL!=VALUE"},
    {"avoid", add_avoid, true, "a job's name"},
    {"after", add_after, true, "a job's name or id, and optionally :RANK"},
    {"env", add_env, true, "NAME=VALUE"},
    {"file", add_file, true, "a path"},
    {"image", set_image, false, "a name that `image list` shows, or none"},
    {"each", set_each, false, "the path of a file with one line for each task"},
    {"max-running", set_max_running, false, "a number from 1 to 1000000"},
    {"max-fails", set_max_fails, false, "a number from 1 to 1000000"},
    {"after-any", add_after_any, true, "a job's name or id, and optionally :RANK"},
    {"after-start", add_after_start, true, "a job's name or id, and optionally :RANK and +TIME"},
    {"after-failure", add_after_failure, true, "a job's name or id, and optionally :RANK"},
    {"after-rank", add_after_rank, true, "a job's name or id"},
    {"partition", set_partition, false, "names that `job partitions` shows, with commas between them"},
    {"licenses", set_licenses, false, "up to 16 of NAME or NAME:COUNT with commas between them, or none"},
    {"after-either", set_after_either, false, "yes or no"},
    {"deadline", set_deadline, false, "a time in UTC such as 18:00 or 2030-01-31T18:00, a delay such as +2h, or none"},
    {"nice", set_nice, false, "a number from -2147483647 to 2147483647"},
    {"singleton", set_singleton, false, "yes or no"},
    {"hold", set_hold, false, "yes or no"},
    {"begin", set_begin, false, "a time in UTC such as 18:00 or 2030-01-31T18:00, a delay such as +2h, or now"},
    {"warn", set_warn, false, "SIGNAL@TIME, such as USR1@90s, and optionally :first or :children"},
    {"cron", set_cron, false, "minute, hour, day, month and weekday that occur, such as '30 2 * * mon-fri', or @daily"},
    {"grace", set_grace, false, "a time of at most a day, such as 500ms, 30s or 5m"},
    {"health", set_health, false, "a command line that succeeds while the task is healthy, or none"},
    {"health-wait", set_health_wait, false, "a time from a second to a day, such as 30s or 5m"},
    {"health-interval", set_health_interval, false, "a time from 100ms to a day, such as 30s"},
    {"health-timeout", set_health_timeout, false, "a time from 100ms to a day, such as 30s"},
    {"health-retries", set_health_retries, false, "a number from 1 to 1000000"},
    {"scratch", set_scratch, false, "a size from 1M to 512T, such as 500M or 20G"},
    {"stop-signal", set_stop_signal, false, "the name of a signal, such as TERM or SIGINT"},
    {"port", add_port, true, "a port from 1 to 65535 or a range, such as 6379, 53/udp or 8000-8009, or none"},
    {"volume", add_volume, true, "/data/PATH:/inside, /data/PATH:/inside:ro or none"},
    {"overlap", set_overlap, false, "yes or no"},
    {"mpi", set_mpi, false, "yes or no"},
    {"movable", set_movable, false, "yes or no"},
    {"checkpoint", set_checkpoint, false, "a time from a second to a day, such as 60s or 10m"},
    {"undo", set_undo, false, "auto, always or never"},
    {"directory", set_directory, false, "a path, or " SCHED_SCRATCH},
    {"inherit-env", set_inherit_env, false, "yes or no"},
    {"env-file", set_env_file, false, "the path of a file with NAME=VALUE lines"},
    {"input", set_input, false, "a path"},
    {"output", set_output, false, "a path"},
    {"error", set_error, false, "a path"},
    {"append", set_append, false, "yes or no"},
    {"title", set_title, false, "up to 255 bytes without control characters"},
    {"note", add_note, true, "KEY=VALUE without control characters"},
    {"indices", set_indices, false, "up to 1000000 rising numbers from 0 to 4000000, such as 1-7:2,10"},
    {"nodes", set_nodes, false, "a number from 1 to 1000, or a range such as 2-8"},
    {"exclusive", set_exclusive, false, "yes or no"},
    {"rerun-lost", set_rerun_lost, false, "yes or no"},
    {"mail-type", set_mail_type, false, "types such as begin, end, fail or all with commas between them, or none"},
    {"mail-user", set_mail_user, false, "up to 8 mail addresses with commas between them"},
    {"command", sched_draft_command, false, "a program and its arguments"},
};

static_assert(sizeof options / sizeof options[0] <= 128, "`given` has a bit for each option");

bool sched_draft_has(const struct sched_draft *d, const char *key)
{
    for (uint32_t i = 0; i < sizeof options / sizeof options[0]; i++)
        if (matches(key, options[i].key))
            return d->given >> i & 1;
    return false;
}

/* False if `key` was given together with one of `others`, which ends with NULL. */
static bool excludes(struct sched_draft *d, const char *key, const char *const *others)
{
    for (; sched_draft_has(d, key) && *others; others++)
        if (sched_draft_has(d, *others))
            return sched_draft_fail(d, "%s cannot be combined with %s", key, *others);
    return true;
}

static bool check_shape(struct sched_draft *d)
{
    static const char *const with_nodes[] = {"count",  "each",        "indices",   "per-node", "mpi",
                                             "health", "max-running", "max-fails", NULL};
    static const char *const with_indices[] = {"count", "each", "mpi", NULL};
    if (d->spec.append && !sched_item_next(&d->spec, SCHED_STDOUT, NULL) &&
        !sched_item_next(&d->spec, SCHED_STDERR, NULL))
        return sched_draft_fail(d, "append needs output or error");
    return excludes(d, "nodes", with_nodes) && excludes(d, "indices", with_indices);
}

static bool check_members(struct sched_draft *d)
{
    const struct sched_spec *spec = &d->spec;
    if (spec->mpi && spec->movable && !spec->allocation)
        return sched_draft_fail(d,
                                "a job with mpi cannot be movable; use nodes and start the ranks with srun or mpirun");
    if (!sched_has_members(spec))
        return true;
    if (sched_item_next(spec, SCHED_CALLER, NULL))
        return sched_draft_fail(d, "an interactive allocation cannot be movable, because its caller cannot be saved");
    if (spec->restart == JOB_RESTART_ALWAYS)
        return sched_draft_fail(d, "a service with nodes cannot be movable");
    if (spec->max_nodes)
        return sched_draft_fail(d, "a movable job needs a fixed number of nodes, not a range");
    if (spec->count > SCHED_MEMBERS_MAX)
        return sched_draft_fail(d, "a movable job can have at most %u nodes", SCHED_MEMBERS_MAX);
    return true;
}

static bool check_waiting(struct sched_draft *d)
{
    const struct sched_spec *spec = &d->spec;
    const bool is_endless = spec->restart == JOB_RESTART_ALWAYS || sched_item_next(spec, SCHED_CRON, NULL);
    if (is_endless && (spec->deadline_s || sched_item_next(spec, SCHED_END_BY, NULL)))
        return sched_draft_fail(d, "a service or a periodic job cannot have a deadline");
    if (spec->restart == JOB_RESTART_ALWAYS && (spec->max_nodes || spec->min_timeout_s))
        return sched_draft_fail(d, "a service cannot have min-timeout or a range of nodes");
    if (sched_draft_has(d, "min-timeout") && spec->timeout_ms && spec->min_timeout_s * 1000ull > spec->timeout_ms)
        return sched_draft_fail(d, "min-timeout is above timeout");
    if (spec->after_either && sched_item_next(spec, SCHED_AFTER_RANK, NULL))
        return sched_draft_fail(d, "after-either cannot be combined with after-rank");
    return true;
}

static bool check_container(struct sched_draft *d)
{
    const struct sched_spec *spec = &d->spec;
    if ((spec->health_interval_ms || spec->health_timeout_ms || spec->health_retries) && !sched_spec_health(spec))
        return sched_draft_fail(d, "health-interval, health-timeout and health-retries need health");
    if (sched_item_next(spec, SCHED_VOLUME, NULL) && !sched_item_next(spec, SCHED_IMAGE, NULL))
        return sched_draft_fail(d, "volume needs an image");
    return true;
}

bool sched_draft_check(struct sched_draft *d)
{
    const struct sched_spec *spec = &d->spec;
    bool service = spec->restart == JOB_RESTART_ALWAYS, health = sched_spec_health(spec);
    if (!check_shape(d) || !check_members(d) || !check_waiting(d) || !check_container(d))
        return false;
    if (spec->retries != SCHED_RETRIES_UNSET && spec->restart == JOB_RESTART_NEVER)
        return sched_draft_fail(d, "retries needs restart on-failure or always");
    if (!service && (health || spec->overlap))
        return sched_draft_fail(d, "%s needs restart always", health ? "health" : "overlap");
    if (spec->health_wait_ms && !health)
        return sched_draft_fail(d, "health-wait needs health");
    if (service && (spec->max_fails || spec->max_running || sched_item_next(spec, SCHED_CRON, NULL)))
        return sched_draft_fail(d, "a service cannot have cron, max-running or max-fails");
    if (spec->mpi && (spec->max_running || spec->max_fails))
        return sched_draft_fail(d, "an MPI job cannot have max-running or max-fails");
    if (spec->singleton && (service || sched_item_next(spec, SCHED_CRON, NULL)))
        return sched_draft_fail(d, "a service or a periodic job cannot have singleton");
    if ((spec->mpi || sched_item_next(spec, SCHED_CRON, NULL)) && sched_item_next(spec, SCHED_AFTER_RANK, NULL))
        return sched_draft_fail(d, "an MPI job or a periodic job cannot have after-rank");
    if (spec->checkpoint_ms && !spec->movable)
        return sched_draft_fail(d, "checkpoint makes a job movable; leave out movable");
    if (spec->undo && !spec->checkpoint_ms)
        return sched_draft_fail(d, "undo needs checkpoint");
    if (spec->overlap == SCHED_OVERLAP_YES && spec->movable)
        return sched_draft_fail(d, "the tasks of a movable service cannot overlap");
    if (sched_draft_has(d, "count") && sched_draft_has(d, "each"))
        return sched_draft_fail(d, "each sets the number of tasks; leave out the count");
    return true;
}

const char *sched_option_expects(const char *key)
{
    for (uint32_t i = 0; i < sizeof options / sizeof options[0]; i++)
        if (matches(key, options[i].key))
            return options[i].expected;
    return NULL;
}

bool sched_draft_option(struct sched_draft *d, const char *key, const char *value)
{
    for (uint32_t i = 0; i < sizeof options / sizeof options[0]; i++) {
        const struct option *o = &options[i];
        if (!matches(key, o->key))
            continue;
        if (!o->repeats && d->given >> i & 1)
            return sched_draft_fail(d, "%s is given twice", o->key);
        if (!value[0])
            return sched_draft_fail(d, "%s needs a value: %s", o->key, o->expected);
        d->given |= (__uint128_t)1 << i;
        if (o->set(d, value))
            return true;
        if (strstr(value, "\xc2\xa0"))
            return sched_draft_fail(d, "invalid %s '%.70s': it contains a no-break space", o->key, value);
        return !d->error[0] && sched_draft_fail(d, "invalid %s '%.70s': expected %s", o->key, value, o->expected);
    }
    return sched_draft_fail(d, "unknown option '%.40s'; `help run` lists the options", key);
}
