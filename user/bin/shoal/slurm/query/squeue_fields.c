/* The fields of squeue. */
#include "fields.h"
#include "slurm/change/planning.h"

static const char *get_used(const struct slurm_row *row)
{
    return slurm_duration(slurm_elapsed_s(row), false);
}

static const char *get_limit(const struct slurm_row *row)
{
    return slurm_limit_s(row) ? slurm_duration(slurm_limit_s(row), false) : "UNLIMITED";
}

static uint64_t left_s(const struct slurm_row *row)
{
    const uint64_t limit_s = slurm_limit_s(row), used_s = slurm_elapsed_s(row);
    return limit_s > used_s ? limit_s - used_s : 0;
}

static const char *get_left(const struct slurm_row *row)
{
    return slurm_limit_s(row) ? slurm_duration(left_s(row), false) : "UNLIMITED";
}

static const char *get_submitted(const struct slurm_row *row)
{
    return slurm_date(row->job->summary.row.submitted_s, "N/A");
}

static const char *get_start(const struct slurm_row *row)
{
    return slurm_date(slurm_start_s(row), "N/A");
}

static const char *get_end(const struct slurm_row *row)
{
    return slurm_date(slurm_end_s(row), row->state == STATE_RUNNING ? "NONE" : "N/A");
}

static const char *get_nodes_or_reason(const struct slurm_row *row)
{
    const bool has_reason = row->state == STATE_PENDING || row->state == STATE_FAILED || row->state == STATE_TIMEOUT;
    if (has_reason)
        return brief_text("(%s)", get_reason(row));
    return get_node_list(row);
}

static const char *get_sharing(const struct slurm_row *row)
{
    return row->job->brief.spec.exclusive ? "NO" : "OK";
}

static const char *get_eligible(const struct slurm_row *row)
{
    return slurm_date(slurm_eligible_s(row), "N/A");
}

static const char *get_pending(const struct slurm_row *row)
{
    return number_text(slurm_pending_s(row));
}

static const char *get_batch_flag(const struct slurm_row *row)
{
    return number_text(slurm_has_script(row));
}

static const char *get_requeue(const struct slurm_row *row)
{
    return number_text(row->job->brief.spec.rerun_lost != 0);
}

static const char *get_wait_status(const struct slurm_row *row)
{
    return number_text(row->status << 8 | slurm_shown_signal(row->signal));
}

/* clang-format off */
#define FIELD(letter, name, heading, get)   {{letter, name, heading, NULL}, get}
#define FIXED(letter, name, heading, value) {{letter, name, heading, value}, NULL}
/* clang-format on */

const struct squeue_field squeue_fields[] = {
    FIELD('a', "Account", "ACCOUNT", get_account),
    FIELD('A', "JobID", "JOBID", get_raw_id),
    FIXED('b', "tres-per-node", "TRES_PER_NODE", "N/A"),
    FIELD('B', "BatchHost", "EXEC_HOST", get_batch_host),
    FIELD('c', "MinCpus", "MIN_CPUS", get_node_cpus),
    FIELD('C', "NumCPUs", "CPUS", get_cpus),
    FIELD('d', "MinTmpDisk", "MIN_TMP_DISK", get_tmp),
    FIELD('D', "NumNodes", "NODES", get_node_count),
    FIELD('e', "EndTime", "END_TIME", get_end),
    FIELD('E', "Dependency", "DEPENDENCY", get_dependency),
    FIELD('f', "Feature", "FEATURES", get_features),
    FIELD('F', "ArrayJobID", "ARRAY_JOB_ID", get_array_id),
    FIELD('g', "GroupName", "GROUP", get_user),
    FIELD('G', "GroupID", "GROUP", get_uid),
    FIELD('h', "OverSubscribe", "OVER_SUBSCRIBE", get_sharing),
    FIXED('H', "Sockets", "SOCKETS_PER_NODE", "*"),
    FIELD('i', "JobArrayID", "JOBID", get_id),
    FIXED('I', "Cores", "CORES_PER_SOCKET", "*"),
    FIELD('j', "Name", "NAME", get_name),
    FIXED('J', "Threads", "THREADS_PER_CORE", "*"),
    FIELD('k', "Comment", "COMMENT", get_comment),
    FIELD('K', "ArrayTaskID", "ARRAY_TASK_ID", get_index),
    FIELD('l', "TimeLimit", "TIME_LIMIT", get_limit),
    FIELD('L', "TimeLeft", "TIME_LEFT", get_left),
    FIELD('m', "MinMemory", "MIN_MEMORY", get_memory),
    FIELD('M', "TimeUsed", "TIME", get_used),
    FIELD('n', "ReqNodes", "REQ_NODES", get_required_nodes),
    FIELD('N', "NodeList", "NODELIST", get_node_list),
    FIELD('o', "Command", "COMMAND", get_command),
    FIXED('O', "Contiguous", "CONTIGUOUS", "0"),
    FIELD('p', "Priority", "PRIORITY", get_priority),
    FIELD('P', "Partition", "PARTITION", get_partition),
    FIELD('q', "QOS", "QOS", get_qos),
    FIELD('Q', "PriorityLong", "PRIORITY", get_priority),
    FIELD('r', "Reason", "REASON", get_reason),
    FIELD('R', "ReasonList", "NODELIST(REASON)", get_nodes_or_reason),
    FIXED('s', "SelectJobInfo", "", ""),
    FIELD('S', "StartTime", "START_TIME", get_start),
    FIELD('t', "StateCompact", "ST", get_state_code),
    FIELD('T', "State", "STATE", get_state),
    FIELD('u', "UserName", "USER", get_user),
    FIELD('U', "UserID", "UID", get_uid),
    FIXED('v', "Reservation", "RESERVATION", "(null)"),
    FIELD('V', "SubmitTime", "SUBMIT_TIME", get_submitted),
    FIELD('w', "WCKey", "WCKEY", get_wckey),
    FIELD('W', "Licenses", "LICENSES", get_licenses),
    FIELD('x', "ExcNodes", "EXC_NODES", get_excluded_nodes),
    FIXED('X', "CoreSpec", "CORE_SPEC", "N/A"),
    FIELD('y', "Nice", "NICE", get_nice),
    FIXED('Y', "SchedNodes", "SCHEDNODES", "(null)"),
    FIXED('z', "SCT", "S:C:T", "*:*:*"),
    FIELD('Z', "WorkDir", "WORK_DIR", get_directory),
    FIELD(0, "AccrueTime", "ACCRUE_TIME", get_eligible),
    FIXED(0, "admin_comment", "ADMIN_COMMENT", "(null)"),
    FIXED(0, "AllocNodes", "ALLOC_NODES", "(null)"),
    FIXED(0, "AllocSID", "ALLOC_SID", "0"),
    FIELD(0, "AssocID", "ASSOC_ID", get_uid),
    FIELD(0, "BatchFlag", "BATCH_FLAG", get_batch_flag),
    FIXED(0, "BoardsPerNode", "BOARDS_PER_NODE", "0"),
    FIXED(0, "BurstBuffer", "BURST_BUFFER", "(null)"),
    FIXED(0, "BurstBufferState", "BURST_BUFFER_STATE", "(null)"),
    FIELD(0, "Cluster", "CLUSTER", get_cluster),
    FIXED(0, "ClusterFeature", "CLUSTER_FEATURES", "(null)"),
    FIXED(0, "Container", "CONTAINER", "(null)"),
    FIXED(0, "CPUFreq", "CPU_FREQ", "N/A"),
    FIELD(0, "cpus-per-task", "CPUS_PER_TASK", get_cpus_per_task),
    FIXED(0, "cpus-per-tres", "CPUS_PER_TRES", "N/A"),
    FIELD(0, "Deadline", "DEADLINE", get_deadline),
    FIXED(0, "DelayBoot", "DELAY_BOOT", "0:00"),
    FIELD(0, "DerivedEC", "DERIVED_EC", get_derived_exit_code),
    FIELD(0, "EligibleTime", "ELIGIBLE_TIME", get_eligible),
    FIELD(0, "exit_code", "EXIT_CODE", get_wait_status),
    FIXED(0, "Gres", "TRES_PER_NODE", "N/A"),
    FIXED(0, "HetJobID", "HET_JOB_ID", "N/A"),
    FIXED(0, "HetJobIDSet", "HET_JOB_ID_SET", "N/A"),
    FIXED(0, "HetJobOffset", "HET_JOB_OFFSET", "N/A"),
    FIXED(0, "LastSchedEval", "LAST_SCHED_EVAL", "N/A"),
    FIELD(0, "MaxCPUs", "MAX_CPUS", get_cpus),
    FIELD(0, "MaxNodes", "MAX_NODES", get_max_nodes),
    FIXED(0, "MCSLabel", "MCSLABEL", "(null)"),
    FIXED(0, "mem-per-tres", "MEM_PER_TRES", "N/A"),
    FIELD(0, "MinTime", "TIME_MIN", get_min_time),
    FIXED(0, "Network", "NETWORK", "(null)"),
    FIELD(0, "Nodes", "NODELIST", get_node_list),
    FIXED(0, "NTPerBoard", "NTASKS_PER_BOARD", "N/A"),
    FIXED(0, "NTPerCore", "NTASKS_PER_CORE", "N/A"),
    FIXED(0, "NTPerNode", "NTASKS_PER_NODE", "N/A"),
    FIXED(0, "NTPerSocket", "NTASKS_PER_SOCKET", "N/A"),
    FIELD(0, "NumTasks", "TASKS", get_tasks),
    FIXED(0, "Origin", "ORIGIN", "NA"),
    FIXED(0, "OriginRaw", "ORIGIN_RAW", "NA"),
    FIELD(0, "PendingTime", "PENDING_TIME", get_pending),
    FIXED(0, "PreemptTime", "PREEMPT_TIME", "N/A"),
    FIXED(0, "Prefer", "PREFER", "(null)"),
    FIXED(0, "Profile", "PROFILE", "NotSet"),
    FIXED(0, "Reboot", "REBOOT", "0"),
    FIXED(0, "ReqSwitch", "REQ_SWITCH", "0"),
    FIELD(0, "Requeue", "REQUEUE", get_requeue),
    FIXED(0, "ResizeTime", "RESIZE_TIME", "N/A"),
    FIELD(0, "RestartCnt", "RESTART_COUNT", get_restarts),
    FIXED(0, "ResvPort", "RESERVED_PORTS", "(null)"),
    FIXED(0, "SiblingsActive", "ACTIVE_SIBLINGS", "NA"),
    FIXED(0, "SiblingsActiveRaw", "ACTIVE_SIBLINGS_RAW", "NA"),
    FIXED(0, "SiblingsViable", "VIABLE_SIBLINGS", "NA"),
    FIXED(0, "SiblingsViableRaw", "VIABLE_SIBLINGS_RAW", "NA"),
    FIXED(0, "SPerBoard", "SOCKETS_PER_BOARD", "0"),
    FIELD(0, "STDERR", "STDERR", get_stderr),
    FIELD(0, "STDIN", "STDIN", get_stdin),
    FIELD(0, "STDOUT", "STDOUT", get_stdout),
    FIELD(0, "StepID", "STEPID", get_id),
    FIELD(0, "StepName", "NAME", get_name),
    FIELD(0, "StepState", "STATE", get_state),
    FIXED(0, "system_comment", "SYSTEM_COMMENT", "(null)"),
    FIELD(0, "tres-alloc", "TRES_ALLOC", get_tres),
    FIXED(0, "tres-bind", "TRES_BIND", "N/A"),
    FIXED(0, "tres-freq", "TRES_FREQ", "N/A"),
    FIXED(0, "tres-per-job", "TRES_PER_JOB", "N/A"),
    FIXED(0, "tres-per-socket", "TRES_PER_SOCKET", "N/A"),
    FIXED(0, "tres-per-step", "TRES_PER_STEP", "N/A"),
    FIXED(0, "tres-per-task", "TRES_PER_TASK", "N/A"),
    FIXED(0, "Wait4Switch", "WAIT4SWITCH", "0:00"),
    FIELD(0, NULL, NULL, NULL),
};

const char *squeue_value(int position, const void *row)
{
    const struct squeue_field *field = &squeue_fields[position];
    if (!row)
        return field->field.heading;
    const char *value = field->field.constant;
    if (field->get)
        value = field->get(row);
    return value;
}

/* 0 means unknown or unlimited. */
static const char *zero_last(uint64_t value)
{
    return number_text(value - 1);
}

const char *squeue_key(int position, const void *item)
{
    const struct slurm_row *row = item;
    switch (squeue_fields[position].field.letter) {
    case 'e':
        return zero_last(slurm_end_s(row));
    case 'l':
        return zero_last(slurm_limit_s(row));
    case 'L':
        return zero_last(slurm_limit_s(row) ? left_s(row) + 1 : 0);
    case 'm':
        return number_text(slurm_memory_bytes(row));
    case 'M':
        return number_text(slurm_elapsed_s(row));
    case 'p':
    case 'Q':
    case 'y':
        return number_text((uint64_t)(strtoll(squeue_value(position, row), NULL, 10) - INT32_MIN));
    case 'S':
        return zero_last(slurm_start_s(row));
    case 'V':
        return number_text(row->job->summary.row.submitted_s);
    default:
        return squeue_value(position, row);
    }
}
