/* The fields of sacct. */
#include "fields.h"

#include <control/overdue.h>

char sacct_unit;

/* Who has stopped a job is not recorded. Only its owner and admins can. */
static const char *get_full_state(const struct slurm_row *row)
{
    const bool was_stopped = row->state == STATE_CANCELLED && !row->step && strcmp(get_reason(row), "None") == 0;
    if (row->state == STATE_COMPLETING) /* Slurm's accounting has no such state */
        return slurm_state_name(STATE_RUNNING);
    if (was_stopped)
        return brief_text("CANCELLED by %s", get_uid(row));
    return get_state(row);
}

static const char *get_nodes(const struct slurm_row *row)
{
    return row->node_count ? get_node_list(row) : "None assigned";
}

static const char *get_submitted(const struct slurm_row *row)
{
    return slurm_date(row->job->summary.row.submitted_s, "Unknown");
}

static const char *get_start(const struct slurm_row *row)
{
    return slurm_date(row->start_s, row->state >= STATE_COMPLETED ? "None" : "Unknown");
}

static const char *get_end(const struct slurm_row *row)
{
    return slurm_date(row->end_s, "Unknown");
}

static const char *get_elapsed(const struct slurm_row *row)
{
    return slurm_duration(slurm_elapsed_s(row), true);
}

static const char *get_elapsed_s(const struct slurm_row *row)
{
    return brief_text("%llu", (unsigned long long)slurm_elapsed_s(row));
}

static const char *get_eligible(const struct slurm_row *row)
{
    return slurm_date(slurm_eligible_s(row), "Unknown");
}

static const char *get_waited(const struct slurm_row *row)
{
    return slurm_duration(slurm_pending_s(row), true);
}

static const char *get_waited_cpu(const struct slurm_row *row)
{
    return slurm_duration(slurm_pending_s(row) * slurm_cpus(row), true);
}

static const char *get_waited_cpu_s(const struct slurm_row *row)
{
    return number_text(slurm_pending_s(row) * slurm_cpus(row));
}

static const char *get_limit(const struct slurm_row *row)
{
    return slurm_limit_s(row) ? slurm_duration(slurm_limit_s(row), true) : "UNLIMITED";
}

static const char *get_limit_minutes(const struct slurm_row *row)
{
    if (!slurm_limit_s(row))
        return get_limit(row);
    return brief_text("%llu", (unsigned long long)(slurm_limit_s(row) + 59) / 60);
}

static const char *get_reserved_cpu(const struct slurm_row *row)
{
    return slurm_duration(slurm_elapsed_s(row) * slurm_cpus(row), true);
}

static const char *get_reserved_cpu_s(const struct slurm_row *row)
{
    return brief_text("%llu", (unsigned long long)slurm_elapsed_s(row) * slurm_cpus(row));
}

static const char *get_used_cpu(const struct slurm_row *row)
{
    const uint32_t ms = (uint32_t)row->cpu_ms;
    if (!row->cpu_ms || row->cpu_ms >= 3600000)
        return slurm_duration(row->cpu_ms / 1000, true);
    return brief_text("%02u:%02u.%03u", ms / 60000, ms / 1000 % 60, ms % 1000);
}

static const char *in_unit(uint64_t bytes, char wanted)
{
    static const char units[] = "KMGTP";
    const uint32_t shift = 10 * (uint32_t)(strchr(units, wanted) - units);
    const unsigned long long kib = bytes >> 10, hundredths = (kib * 100 + (1ull << shift) / 2) >> shift;
    if (kib % (1ull << shift) == 0)
        return brief_text("%llu%c", kib >> shift, wanted);
    return brief_text("%llu.%02llu%c", hundredths / 100, hundredths % 100, wanted);
}

/* Slurm has it only for steps. A job without a script may have none here. */
static const char *get_peak(const struct slurm_row *row)
{
    if (!row->peak_bytes || (slurm_has_script(row) && !row->step))
        return "";
    return in_unit(row->peak_bytes, sacct_unit ? sacct_unit : 'K');
}

static const char *get_only_peak(const struct slurm_row *row)
{
    return row->step && row->step->tasks == 1 ? get_peak(row) : "";
}

static const char *get_peak_node(const struct slurm_row *row)
{
    return row->node_count == 1 && get_peak(row)[0] ? get_node_list(row) : "";
}

static const char *get_mean_cpu(const struct slurm_row *row)
{
    return row->step && row->step->tasks ? slurm_duration(row->cpu_ms / 1000 / row->step->tasks, true) : "";
}

static const char *get_requested_memory(const struct slurm_row *row)
{
    if (sacct_unit)
        return in_unit(slurm_memory_bytes(row), sacct_unit);
    return get_memory(row);
}

/* Why a job has failed or, while it runs, how far a loss would set it back. */
static const char *get_system_comment(const struct slurm_row *row)
{
    struct saved_job_row saved;
    if (row->state >= STATE_COMPLETED || row->job->is_array || !row->job->brief.spec.movable)
        return get_cause(row);
    slurm_check(control_job_saved(control(), row->job->summary.row.id, &saved));
    if (saved.obstacle[0])
        return brief_text("last checkpoint %s; the next is prevented by %s", slurm_date(saved.saved_s, "None"),
                          saved.obstacle);
    return saved.saved_s ? brief_text("last checkpoint %s", slurm_date(saved.saved_s, "None")) : "";
}

/* clang-format off */
#define FIELD(name, width, get)  {{name, width, false}, get, false}
#define OF_JOB(name, width, get) {{name, width, false}, get, true}
#define EMPTY(name, width)       {{name, width, true}, NULL, false}
/* clang-format on */

const struct sacct_field sacct_fields[] = {
    FIELD("Account", 10, get_account),
    EMPTY("AdminComment", 15),
    FIELD("AllocCPUS", 10, get_cpus),
    FIELD("AllocNodes", 10, get_node_count),
    FIELD("AllocTRES", 10, get_tres),
    FIELD("AssocID", 7, get_uid),
    FIELD("AveCPU", 10, get_mean_cpu),
    EMPTY("AveCPUFreq", 10),
    EMPTY("AveDiskRead", 14),
    EMPTY("AveDiskWrite", 14),
    EMPTY("AvePages", 10),
    FIELD("AveRSS", 10, get_only_peak),
    EMPTY("AveVMSize", 10),
    EMPTY("BlockID", 16),
    FIELD("Cluster", 10, get_cluster),
    FIELD("Comment", 14, get_comment),
    FIELD("Constraints", 19, get_features),
    EMPTY("ConsumedEnergy", 14),
    EMPTY("ConsumedEnergyRaw", 17),
    EMPTY("Container", 19),
    FIELD("CPUTime", 10, get_reserved_cpu),
    FIELD("CPUTimeRAW", 10, get_reserved_cpu_s),
    EMPTY("DBIndex", -10),
    OF_JOB("DerivedExitCode", 15, get_derived_exit_code),
    FIELD("Elapsed", 10, get_elapsed),
    FIELD("ElapsedRaw", 10, get_elapsed_s),
    FIELD("Eligible", 19, get_eligible),
    FIELD("End", 19, get_end),
    FIELD("ExitCode", 8, get_exit_code),
    EMPTY("Flags", 19),
    FIELD("GID", 6, get_uid),
    OF_JOB("Group", 9, get_user),
    FIELD("JobID", -12, get_id),
    FIELD("JobIDRaw", -12, get_raw_id),
    FIELD("JobName", 10, get_name),
    EMPTY("Layout", 9),
    EMPTY("MaxDiskRead", 12),
    EMPTY("MaxDiskReadNode", 15),
    EMPTY("MaxDiskReadTask", 15),
    EMPTY("MaxDiskWrite", 12),
    EMPTY("MaxDiskWriteNode", 16),
    EMPTY("MaxDiskWriteTask", 16),
    EMPTY("MaxPages", 8),
    EMPTY("MaxPagesNode", 12),
    EMPTY("MaxPagesTask", 14),
    FIELD("MaxRSS", 10, get_peak),
    FIELD("MaxRSSNode", 10, get_peak_node),
    EMPTY("MaxRSSTask", 10),
    EMPTY("MaxVMSize", 10),
    EMPTY("MaxVMSizeNode", 14),
    EMPTY("MaxVMSizeTask", 14),
    EMPTY("McsLabel", 12),
    EMPTY("MinCPU", 10),
    EMPTY("MinCPUNode", 10),
    EMPTY("MinCPUTask", 10),
    FIELD("NCPUS", 10, get_cpus),
    FIELD("NNodes", 8, get_node_count),
    FIELD("NodeList", 15, get_nodes),
    FIELD("NTasks", 8, get_tasks),
    OF_JOB("Partition", 10, get_partition),
    FIELD("Planned", 10, get_waited),
    FIELD("Priority", 10, get_priority),
    FIELD("QOS", 10, get_qos),
    EMPTY("QOSRAW", 6),
    FIELD("Reason", 22, get_reason),
    EMPTY("ReqCPUFreq", 10),
    EMPTY("ReqCPUFreqGov", 13),
    EMPTY("ReqCPUFreqMax", 13),
    EMPTY("ReqCPUFreqMin", 13),
    FIELD("ReqCPUS", 8, get_cpus),
    OF_JOB("ReqMem", 10, get_requested_memory),
    FIELD("ReqNodes", 8, get_node_count),
    FIELD("ReqTRES", 10, get_tres),
    EMPTY("Reservation", 20),
    EMPTY("ReservationId", 8),
    FIELD("Reserved", 10, get_waited),
    OF_JOB("ResvCPU", 10, get_waited_cpu),
    OF_JOB("ResvCPURAW", 10, get_waited_cpu_s),
    FIELD("Start", 19, get_start),
    FIELD("State", 10, get_full_state),
    FIELD("Submit", 19, get_submitted),
    EMPTY("SubmitLine", 20),
    EMPTY("Suspended", 10),
    OF_JOB("SystemComment", 15, get_system_comment),
    EMPTY("SystemCPU", 10),
    OF_JOB("Timelimit", 10, get_limit),
    OF_JOB("TimelimitRaw", 10, get_limit_minutes),
    FIELD("TotalCPU", 10, get_used_cpu),
    EMPTY("TRESUsageInAve", 14),
    EMPTY("TRESUsageInMax", 14),
    EMPTY("TRESUsageInMaxNode", 18),
    EMPTY("TRESUsageInMaxTask", 18),
    EMPTY("TRESUsageInMin", 14),
    EMPTY("TRESUsageInMinNode", 18),
    EMPTY("TRESUsageInMinTask", 18),
    EMPTY("TRESUsageInTot", 14),
    EMPTY("TRESUsageOutAve", 15),
    EMPTY("TRESUsageOutMax", 15),
    EMPTY("TRESUsageOutMaxNode", 19),
    EMPTY("TRESUsageOutMaxTask", 19),
    EMPTY("TRESUsageOutMin", 15),
    EMPTY("TRESUsageOutMinNode", 19),
    EMPTY("TRESUsageOutMinTask", 19),
    EMPTY("TRESUsageOutTot", 15),
    FIELD("UID", 6, get_uid),
    OF_JOB("User", 9, get_user),
    EMPTY("UserCPU", 10),
    FIELD("WCKey", 10, get_wckey),
    EMPTY("WCKeyID", 10),
    FIELD("WorkDir", 20, get_directory),
    EMPTY(NULL, 0),
};

const char *sacct_value(const struct report_field *field, const struct slurm_row *row)
{
    const struct sacct_field *own = (const struct sacct_field *)field;
    const char *value = field->is_empty || (own->is_of_job && row->step) ? "" : own->get(row);
    return strcmp(value, "(null)") == 0 ? "" : value;
}
