service scheduler 0x2500 level 5 "The cluster's elected scheduler, reached through jobs.connect. Rows are in abi/job.h. A non-empty `refusal` says why nothing was changed"

# Only tasks that release 0.6 or earlier has saved send `nodes`, `resolve`, `partition` and `partition_plan`.

op submit 1 "Commit a job that has the permissions of `authority`. A specification with a known token is not submitted twice"
  in  bytes spec[3400]
  in  handle authority
  out u64 job
  out string refusal[255]
  fail E_NO_RIGHT, E_BAD_MESSAGE, E_FULL

op list 3 "struct job_row of the jobs with an id above `after`"
  in  u64 after
  out bytes rows[3900]

op tasks 4 "struct task_row of a job, from a rank on"
  in  u64 job
  in  u32 rank
  out bytes rows[3900]
  fail E_NOT_FOUND

op spec 5 "A job's encoded specification"
  in  u64 job
  out bytes spec[3400]
  fail E_NOT_FOUND

op wait 6 "Until the job has finished"
  in  u64 job
  fail E_NOT_FOUND, E_FULL

op stop 7 "Cancel a job's pending tasks and stop its running ones"
  in  u64 job
  fail E_NOT_FOUND, E_NO_RIGHT

op scale 8 "Change a job's task count"
  in  u64 job
  in  u32 count
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT

op nodes 10 "struct job_node_row of the nodes with a number above `after`"
  in  u32 after
  out bytes rows[3900]

op label 11 "Set (KEY=VALUE) or remove (KEY-) a node's label"
  in  u32 node
  in  string change[255]
  out string refusal[255]
  fail E_NO_RIGHT

op news 20 "For job servers: commit struct task_news rows, and get the struct task_row of the node's allocations that changed after `position`. Positions start at 0 on each connection. `spec` is that of the job in the first row, if it fits. The node also tells the memory that its tasks use or could use, and whether they keep its CPUs busy"
  in  u32 node
  in  u64 fence
  in  u64 position
  in  u64 memory_bytes
  in  bool saturated
  in  bytes news[3840]
  out u64 next
  out bool more
  out bytes rows[2800]
  out bytes spec[1024]
  fail E_NO_RIGHT, E_FULL

op summaries 21 "As `list`, with struct job_summary"
  in  u64 after
  out bytes rows[3900]

op summary 22 "The struct job_summary of a job by id or, with id 0, of the newest job with a name"
  in  u64 job
  in  string name[63]
  out bytes row[512]
  fail E_NOT_FOUND

op version 23 "As `spec`, for the version that a task runs"
  in  u64 job
  in  u32 version
  out bytes spec[3400]
  fail E_NOT_FOUND

op flush 24 "Until the history in /data has all attempts and jobs that have ended"
  fail E_IO, E_FULL

op stop_rank 25 "Stop one rank, which then counts as failed"
  in  u64 job
  in  u32 rank
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT

op retry 26 "Queue the failed ranks `first` + n again for which bit n is set. `first` is a multiple of JOB_RETRY_RANKS. A job of the history returns to the tables"
  in  u64 job
  in  u32 first
  in  bytes ranks[512]
  out u32 queued
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT, E_AGAIN

op update 27 "Begin to replace the tasks of a service that is still at `version`, or change the options of another job. `authority` needs all of the job's permissions"
  in  u64 job
  in  u32 version
  in  bytes spec[3400]
  in  handle authority
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT, E_BAD_MESSAGE

op remove 28 "Remove a finished job from the tables and the history, with its logs"
  in  u64 job
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT, E_AGAIN

op evict 29 "Stop the service tasks on a drained node that their constraints keep from every other node"
  in  u32 node
  fail E_NO_RIGHT

op resolve 30 "The u32 numbers of the nodes on which the newest job with a name has healthy tasks. Each call starts with the next one"
  in  string name[63]
  out bytes nodes[256]
  fail E_NOT_FOUND

op hold 40 "Start no more tasks of a job, or release it"
  in  u64 job
  in  bool held
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT

op requeue 41 "Stop the tasks of one rank or, with UINT32_MAX, of all, and queue them again. It spares allocations above `allocations`, so it can be repeated"
  in  u64 job
  in  u32 rank
  in  u32 allocations
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT

op waits 42 "struct job_wait_row of abi/queue.h, for the waiting jobs with an id above `after`"
  in  u64 after
  out bytes rows[3900]

op partition 43 "The struct job_partition_row with this index"
  in  u32 index
  out bytes row[1024]
  fail E_NOT_FOUND

op owners 45 "struct job_owner_row of the owners from this user id on"
  in  u32 first
  out bytes rows[3900]

op set_limits 46 "Set the u64 limits of an owner, by enum job_limit, whose bits are in `which`. 0: the default applies"
  in  u32 owner
  in  u32 which
  in  bytes limits[48]
  out string refusal[255]
  fail E_NO_RIGHT, E_BAD_MESSAGE

op set_ranks 47 "Give the ranks in a rising list such as 1-7:2,10, or with an empty one all, the u64 settings, by enum job_rank_setting, whose bits are in `which`"
  in  u64 job
  in  u32 which
  in  bytes values[128]
  in  string ranks[3000]
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT, E_BAD_MESSAGE

op stop_ranks 48 "As `stop_rank` for each u32 in `ranks`, until one is refused. With `only_pending`, it skips those that have begun"
  in  u64 job
  in  u32 only_pending
  in  bytes ranks[1024]
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT, E_BAD_MESSAGE

op partition_plan 50 "As `partition`, with struct job_partition_plan of abi/job_plans.h"
  in  u32 index
  out bytes row[3072]
  fail E_NOT_FOUND

op set_partition_plan 51 "Add or replace the partition that a struct job_partition_plan names, or remove it"
  in  bytes row[3072]
  in  bool removes
  out string refusal[255]
  fail E_NO_RIGHT, E_BAD_MESSAGE

op licenses 52 "struct job_license_row of all licenses"
  out bytes rows[3900]

op set_license 53 "Add a license, change its count, or remove it"
  in  string name[255]
  in  u32 count
  in  bool removes
  out string refusal[255]
  fail E_NO_RIGHT

op window 54 "The struct job_window_row with this index, among the maintenance windows that have not ended"
  in  u32 index
  out bytes row[3072]
  fail E_NOT_FOUND

op set_window 55 "Add or replace the maintenance window that a struct job_window_row names, or remove it"
  in  bytes row[3072]
  in  bool removes
  out string refusal[255]
  fail E_NO_RIGHT, E_BAD_MESSAGE

op task_versions 31 "As `tasks`, with the version of each"
  in  u64 job
  in  u32 rank
  out bytes rows[3900]
  fail E_NOT_FOUND

op briefs 60 "For the jobs with an id above `after`: a u64 id, a u16 length, and the specification without its paths, command and variables"
  in  u64 after
  out bytes rows[3900]

op task_usages 61 "As `task_versions`, with struct task_usage_row"
  in  u64 job
  in  u32 rank
  out bytes rows[3900]
  fail E_NOT_FOUND

op queue 62 "The summaries and briefs of the unfinished jobs with an id above `after`; see sched/queue_page.h"
  in  u64 after
  out bytes page[3900]

op stage 80 "Take the next part of a large specification of `total` bytes. `submit`, `update` and `fits` then take a struct sched_staged of sched/large.h in its place, once. After E_AGAIN from any of these, start again at offset 0"
  in  u64 token
  in  u32 total
  in  u32 offset
  in  bytes part[3900]
  fail E_AGAIN, E_INVALID, E_NO_MEMORY

op spec_part 81 "A part of a specification for which `spec` or `version` returns E_TOO_LONG. Version UINT32_MAX is the current one. Continue at `next` until it is `total`, and start again if `serial` changes"
  in  u64 job
  in  u32 version
  in  u32 offset
  out u64 serial
  out u32 total
  out u32 next
  out bytes part[3900]
  fail E_NOT_FOUND

op time_limit 82 "The current time limit of a rank, and the Unix time at which it is reached at the latest; 0: none"
  in  u64 job
  in  u32 rank
  out u64 limit_ms
  out u32 cutoff_s
  fail E_NOT_FOUND

op announcement 90 "For job servers: until the allocations of the caller's node have changed since the answer `seen`. With 0 it answers at once"
  in  u64 seen
  out u64 next
  fail E_NO_RIGHT, E_INVALID

op all_nodes 91 "As `nodes`, which ends at NODES_MAX, for all numbers"
  in  u32 after
  out bytes rows[3900]

op fits 92 "struct job_fit_row of the nodes with a number above `after`, for a job's pending tasks or, with id 0, for a specification"
  in  u64 job
  in  u32 after
  in  bytes spec[3400]
  out string refusal[255]
  out bytes rows[3072]
  fail E_NOT_FOUND, E_BAD_MESSAGE

op partition_members 93 "As `partition_plan`, with a struct node_set of abi/node_set.h in addition to the row's mask, and a struct job_partition_groups"
  in  u32 index
  out bytes row[3072]
  out bytes members[128]
  out bytes groups[512]
  fail E_NOT_FOUND

op resolve_any 94 "As `resolve`, which ends at NODES_MAX, for all numbers. Of more than 64 nodes, each call has 64"
  in  string name[63]
  out bytes nodes[256]
  fail E_NOT_FOUND

op running_nodes 95 "struct job_nodes_row of abi/job_nodes.h, for the jobs with an id above `after` that run on a node above NODES_MAX"
  in  u64 after
  out bytes rows[3900]

op set_partition_groups 96 "As `set_partition_plan`, which keeps a partition's groups, with a struct job_partition_groups"
  in  bytes row[3072]
  in  bytes groups[512]
  out string refusal[255]
  fail E_NO_RIGHT, E_BAD_MESSAGE

op is_hindered 97 "Whether the job's reason tells of something that a person may have to repair: it waits for /data, or a task cannot be saved or restored"
  in  u64 job
  out bool is_hindered
  fail E_NOT_FOUND
