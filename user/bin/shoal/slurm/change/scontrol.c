#include "changes.h"
#include "planning.h"
#include "slurm/query/fields.h"

#include <sched/mail.h>

#define UNKNOWN_JOB "slurm_load_jobs error: Invalid job id specified\n"

static bool is_one_line, has_shown_step;

static const char *joined(char **words)
{
    const char *list = NULL;
    for (; *words; words++)
        list = list ? text_of("%s,%s", list, *words) : *words;
    return list;
}

static void next_line(void)
{
    fputs(is_one_line ? " " : "\n   ", stdout);
}

static void end_record(void)
{
    fputs(is_one_line ? "\n" : "\n\n", stdout);
}

/* ---- show ---- */

static void show_times(const struct slurm_row *row)
{
    const uint32_t min_s = row->job->brief.spec.min_timeout_s;
    printf("RunTime=%s TimeLimit=%s TimeMin=%s", slurm_duration(slurm_elapsed_s(row), true),
           slurm_limit_s(row) ? slurm_duration(slurm_limit_s(row), true) : "UNLIMITED",
           min_s ? slurm_duration(min_s, true) : "N/A");
    next_line();
    printf("SubmitTime=%s", slurm_date(row->job->summary.row.submitted_s, "Unknown"));
    next_line();
    printf("StartTime=%s EndTime=%s Deadline=%s", slurm_date(slurm_start_s(row), "Unknown"),
           slurm_date(slurm_end_s(row), "Unknown"), slurm_date(sched_deadline_s(&row->job->brief.spec), "N/A"));
}

static void show_job(const struct slurm_row *row, void *count)
{
    static const struct {
        const char *key;
        slurm_getter *get;
    } lines[] = {{"Command", get_command},
                 {"WorkDir", get_directory},
                 {"StdErr", get_stderr},
                 {"StdIn", get_stdin},
                 {"StdOut", get_stdout}};
    const struct sched_spec *spec = &row->job->brief.spec;
    const char *command = sched_spec_note(spec, SCHED_NOTE_SLURM);
    ++*(uint32_t *)count;
    printf("JobId=%s ", get_raw_id(row));
    if (row->job->is_array)
        printf("ArrayJobId=%s ArrayTaskId=%s ", get_array_id(row), get_index(row));
    if (row->job->is_array && spec->max_running)
        printf("ArrayTaskThrottle=%u ", spec->max_running);
    printf("JobName=%s", get_name(row));
    next_line();
    printf("UserId=%s(%s) GroupId=%s(%s) MCS_label=N/A", get_user(row), get_uid(row), get_user(row), get_uid(row));
    next_line();
    printf("Priority=%s Nice=%d Account=%s QOS=%s", get_priority(row), (int32_t)spec->nice, get_account(row),
           get_qos(row));
    next_line();
    printf("JobState=%s Reason=%s Dependency=%s", get_state(row), get_reason(row), get_dependency(row));
    next_line();
    printf("Requeue=%u Restarts=%s BatchFlag=%d Reboot=0 ExitCode=%s", spec->rerun_lost != 0, get_restarts(row),
           !command || strcmp(command, "sbatch") == 0, get_exit_code(row));
    next_line();
    show_times(row);
    next_line();
    printf("Partition=%s", get_partition(row));
    next_line();
    printf("NodeList=%s", row->node_count ? get_node_list(row) : "(null)");
    next_line();
    if (row->node_count) {
        printf("BatchHost=%s", get_batch_host(row));
        next_line();
    }
    printf("NumNodes=%s NumCPUs=%s NumTasks=%s CPUs/Task=%s ReqB:S:C:T=0:0:*:*", get_node_count(row), get_cpus(row),
           get_tasks(row), get_cpus_per_task(row));
    next_line();
    printf("TRES=%s", get_tres(row));
    next_line();
    printf("MinCPUsNode=%s MinMemoryNode=%s MinTmpDiskNode=%s", get_node_cpus(row), get_memory(row), get_tmp(row));
    next_line();
    printf("Features=%s DelayBoot=00:00:00", get_features(row));
    next_line();
    printf("OverSubscribe=%s Contiguous=0 Licenses=%s Network=(null)", spec->exclusive ? "NO" : "OK",
           get_licenses(row));
    if (sched_spec_note(spec, "comment")) {
        next_line();
        printf("Comment=%s", get_comment(row));
    }
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        next_line();
        printf("%s=%s", lines[i].key, lines[i].get(row));
    }
    const char *mail_users = sched_item_next(spec, SCHED_MAIL_USERS, NULL);
    if (spec->mail_types) {
        next_line();
        printf("MailUser=%s MailType=%s", mail_users ? mail_users : get_user(row),
               sched_mail_types_text(spec->mail_types, (char[MAIL_TYPES_BYTES]){0}));
    }
    end_record();
}

static int show_jobs(const char *jobs)
{
    const struct slurm_query query = {
        .states = STATES_ALL, .jobs = jobs, .since_s = jobs ? 0 : (uint64_t)time(NULL) - MIN_JOB_AGE_S};
    uint32_t count = 0;
    slurm_rows_each(&query, show_job, &count);
    if (!count && jobs)
        return fputs(UNKNOWN_JOB, stderr), 1;
    if (!count)
        puts("No jobs in the system");
    return 0;
}

static void show_step(const struct slurm_row *row, void *unused)
{
    has_shown_step = true;
    printf("StepId=%s UserId=%s StartTime=%s TimeLimit=%s", get_id(row), get_uid(row),
           slurm_date(row->start_s, "Unknown"),
           slurm_limit_s(row) ? slurm_duration(slurm_limit_s(row), true) : "UNLIMITED");
    next_line();
    printf("State=%s Partition=%s NodeList=%s", get_state(row), get_partition(row), get_node_list(row));
    next_line();
    printf("Nodes=%s CPUs=%s Tasks=%s Name=%s Network=(null)", get_node_count(row), get_cpus(row), get_tasks(row),
           get_name(row));
    next_line();
    printf("TRES=%s", get_tres(row));
    end_record();
}

static void show_steps_of(const struct slurm_row *row, void *unused)
{
    slurm_step_rows_each(row, true, show_step);
}

static int show_steps(const char *steps)
{
    slurm_rows_each(&(struct slurm_query){.states = STATES_ACTIVE, .jobs = steps, .has_steps = true}, show_steps_of,
                    NULL);
    if (!has_shown_step && steps)
        return printf("Job step %s not found\n", steps), 1;
    if (!has_shown_step)
        puts("No job steps in the system");
    return 0;
}

static void show_node(const struct job_node_row *node)
{
    const char *separator = "Partitions=";
    printf("NodeName=%s Arch=x86_64", node->name);
    next_line();
    printf("CPUAlloc=%u CPUEfctv=%u CPUTot=%u", (node->millicores_reserved + 999) / 1000, node->millicores / 1000,
           node->millicores / 1000);
    printf(" CPULoad=%s", slurm_node_load(node));
    next_line();
    printf("AvailableFeatures=%s", slurm_node_features(node));
    next_line();
    printf("Gres=(null)");
    next_line();
    printf("NodeAddr=%s NodeHostName=%s", node->name, node->name);
    next_line();
    printf("RealMemory=%llu AllocMem=%llu", (unsigned long long)(node->memory_bytes >> 20),
           (unsigned long long)(node->memory_reserved >> 20));
    next_line();
    printf("State=%s", slurm_node_state(node)->of_scontrol);
    next_line();
    for (const struct slurm_partition *partition = slurm_partitions(); partition->name; partition++) {
        if (node_set_has(&partition->nodes, node->node)) {
            printf("%s%s", separator, partition->name);
            separator = ",";
        }
    }
    end_record();
}

static int show_nodes(const char *list)
{
    uint32_t nodes[CLUSTER_NODES_MAX];
    const uint32_t count = slurm_read_nodes(list ? list : text_of("%s", slurm_set_list(slurm_nodes())), nodes);
    for (uint32_t i = 0; i < count; i++)
        show_node(slurm_node(nodes[i]));
    return 0;
}

static void show_partition(const struct slurm_partition *partition)
{
    uint32_t nodes = 0, cpus = 0;
    EACH_NODE_OF (node, &partition->nodes) {
        if (slurm_node(node)->node != 0)
            nodes++;
        cpus += slurm_node(node)->millicores / 1000;
    }
    printf("PartitionName=%s", partition->name);
    next_line();
    const char *groups = slurm_partition_groups(partition);
    printf("AllowGroups=%s AllowAccounts=%s AllowQos=ALL", groups ? groups : "ALL",
           groups && !partition->defined->groups.count ? groups : "ALL");
    next_line();
    printf("Default=%s DefaultTime=%s MaxNodes=UNLIMITED MaxTime=%s", partition->is_default ? "YES" : "NO",
           partition->default_ms ? slurm_duration(partition->default_ms / 1000, true) : "NONE",
           partition->max_ms ? slurm_duration(partition->max_ms / 1000, true) : "UNLIMITED");
    next_line();
    printf("Nodes=%s", nodes ? slurm_set_list(&partition->nodes) : "(null)");
    next_line();
    printf("State=%s TotalCPUs=%u TotalNodes=%u", strupr(text_of("%s", control_partition_state_text(partition->state))),
           cpus, nodes);
    end_record();
}

static int show_partitions(const char *names)
{
    bool is_found = false;
    for (const struct slurm_partition *partition = slurm_partitions(); partition->name; partition++) {
        if (list_has(names, partition->name)) {
            show_partition(partition);
            is_found = true;
        }
    }
    if (!is_found)
        printf("Partition %s not found\n", names);
    return !is_found;
}

static int show_config(void)
{
    const char *const settings[][2] = {{"AccountingStorageType", "accounting_storage/shoal"},
                                       {"ClusterName", slurm_cluster_name()},
                                       {"JobRequeue", "1"},
                                       {"KillWait", brief_text("%u sec", KILL_WAIT_S)},
                                       {"MaxArraySize", brief_text("%u", JOB_TASKS_MAX)},
                                       {"MaxTasksPerNode", brief_text("%u", shape_node_tasks_max())},
                                       {"MinJobAge", brief_text("%u sec", MIN_JOB_AGE_S)},
                                       {"MpiDefault", "pmi2"},
                                       {"SLURM_VERSION", SLURM_RELEASE}};
    printf("Configuration data as of %s\n", slurm_date((uint64_t)time(NULL), ""));
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        printf("%-23s = %s\n", settings[i][0], settings[i][1]);
    return 0;
}

static void print_host(const char *name, void *context)
{
    puts(name);
}

struct hosts {
    const char **names;
    size_t count;
};

static void keep_host(const char *name, void *context)
{
    struct hosts *hosts = context;
    hosts->names = resize(hosts->names, (hosts->count + 1) * sizeof *hosts->names);
    hosts->names[hosts->count++] = text_of("%s", name);
}

static int show_hosts(const char *list, bool compresses)
{
    struct hosts hosts = {0};
    if (!list)
        list = getenv("SLURM_JOB_NODELIST");
    if (!list)
        slurm_die("host list is empty");
    if (!slurm_hosts_each(list, compresses ? keep_host : print_host, &hosts))
        slurm_die("Invalid hostlist: %s", list);
    if (compresses) {
        slurm_hosts_write(stdout, hosts.names, hosts.count);
        putchar('\n');
    }
    return 0;
}

static int show(char **words)
{
    char *value = words[0] ? text_of("%s", words[0]) : NULL;
    const char *entity = value ? strsep(&value, "=") : "", *list = value || !words[0] ? value : joined(words + 1);
    if (means(entity, "jobs", 1) || means(entity, "jobid", 4))
        return show_jobs(list);
    if (means(entity, "hostnames", 5) || means(entity, "hostlist", 5))
        return show_hosts(list, means(entity, "hostlist", 5));
    if (means(entity, "steps", 1))
        return show_steps(list);
    if (means(entity, "nodes", 1))
        return show_nodes(list);
    if (means(entity, "partitions", 1) || means(entity, "partitionname", 10))
        return show_partitions(list);
    if (means(entity, "reservations", 1) || means(entity, "reservationname", 12))
        return slurm_show_reservations(list, is_one_line);
    if (means(entity, "licenses", 1))
        return slurm_show_licenses(list, is_one_line);
    if (means(entity, "config", 1))
        return show_config();
    slurm_die("show %s is not supported; show job, step, node, partition, reservation, licenses, hostnames, hostlist "
              "or config",
              entity);
}

static int create_or_delete(enum plan_action action, char **words)
{
    if (!slurm_change_plan(action, words + 1))
        slurm_die("%s takes PartitionName=NAME or ReservationName=NAME; see `help scontrol`", words[0]);
    return 0;
}

static _Noreturn void refuse_command(const char *word)
{
    static const char *const advice[][2] = {{"completing", "use `squeue -t CG`"},
                                            {"listpids,pidinfo", "use `job show` and `ps`"},
                                            {"notify", "use `scancel --signal`"},
                                            {"reboot,cancel_reboot,shutdown", "see `help nodes` and `help reboot`"},
                                            {"reconfigure", "every change applies at once"},
                                            {"takeover", "the nodes elect the scheduler"},
                                            {"top", "use `scontrol update JobId=ID Nice=-1`"},
                                            {"wait_job", "a job starts only when its nodes are ready"}};
    const char *lower = strlwr(text_of("%s", word));
    for (size_t i = 0; i < sizeof advice / sizeof *advice; i++)
        if (list_has(advice[i][0], lower))
            slurm_die("%s is not supported: %s", word, advice[i][1]);
    slurm_die("%s is not supported; see `help scontrol`", word);
}

int scontrol_run(int argc, char **argv)
{
    static const struct cli_option accepted[] = {IGNORED("all", 'a', CLI_NO_VALUE),
                                                 IGNORED("details", 'd', CLI_NO_VALUE),
                                                 IGNORED("quiet", 'Q', CLI_NO_VALUE),
                                                 IGNORED("federation", 0, CLI_NO_VALUE),
                                                 IGNORED("future", 'F', CLI_NO_VALUE),
                                                 IGNORED("hide", 0, CLI_NO_VALUE),
                                                 IGNORED("local", 0, CLI_NO_VALUE),
                                                 IGNORED("sibling", 0, CLI_NO_VALUE),
                                                 REFUSED("uid", 'u', CLI_VALUE, "log in as that account"),
                                                 CLI_MORE(slurm_common)};
    const struct cli_option scontrol_options[] = {CLI_FLAG("oneliner", 'o', &is_one_line), CLI_MORE(accepted)};
    char **words = slurm_parse(argv + 1, scontrol_options, 0, 1);
    if (!words[0])
        slurm_die("a command is missing; see `help scontrol`");
    if (means(words[0], "show", 3))
        return show(words + 1);
    if (means(words[0], "uhold", 5))
        return slurm_hold_for_owner(joined(words + 1));
    if (means(words[0], "suspend", 2) || means(words[0], "resume", 3))
        return slurm_suspend(joined(words + 1), means(words[0], "suspend", 2));
    if (means(words[0], "hold", 4) || means(words[0], "release", 3))
        return slurm_hold(joined(words + 1), !means(words[0], "release", 3));
    if (means(words[0], "requeuehold", 3))
        return slurm_requeue(joined(words + 1), !means(words[0], "requeue", 3));
    if (means(words[0], "update", 1))
        return slurm_update(words + 1);
    if (means(words[0], "create", 2))
        return create_or_delete(PLAN_CREATE, words);
    if (means(words[0], "delete", 3))
        return create_or_delete(PLAN_DELETE, words);
    if (means(words[0], "ping", 3)) {
        (void)slurm_nodes();
        printf("Slurmctld(primary) at %s is UP\n", slurm_cluster_name());
        return 0;
    }
    if (means(words[0], "version", 4))
        return scontrol_run(2, (char *[]){argv[0], "--version", NULL});
    if (means(words[0], "help", 2))
        return scontrol_run(2, (char *[]){argv[0], "--help", NULL});
    refuse_command(words[0]);
}
