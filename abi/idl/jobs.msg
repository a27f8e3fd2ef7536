service jobs 0x1500 level 5 "The job server of one node, found with cluster.jobs_server. `authority` is the caller's handle to the cluster service"

op connect 1 "A connection to the scheduler if it runs here, else the node to ask. intent: enum job_intent of abi/job.h. E_AGAIN: it is being elected or is busy; E_NOT_FOUND: the cluster has never had a job"
  in  u32 intent
  in  handle authority
  out u32 node
  out optional handle scheduler
  fail E_AGAIN, E_NOT_FOUND, E_NO_RIGHT

op balance 3 "Choose among equally good nodes (bit n-1: node n) for a foreground program, so that concurrent callers spread out"
  in  u64 nodes
  out u32 node
  fail E_INVALID

op runs 4 "The output of an allocation that is not stored yet, as whole runs of <jobs/log.h>, from the run that holds `offset` or from the oldest. start: the offset of the first"
  in  u64 job
  in  u32 allocation
  in  u64 offset
  in  handle authority
  out u64 start
  out bool more
  out bytes runs[3900]
  fail E_NOT_FOUND, E_NO_RIGHT

op shut_down 20 "Before this node ends: start no more tasks, save the movable ones, terminate those that do not end by themselves and store their logs. Those count as lost with the node. Repeat it until none remains. saving: the time does not count as a delay. Needs the class serve"
  in  handle authority
  out u32 remaining
  out bool saving
  fail E_NO_RIGHT

op evacuate 21 "Before a reboot that is not forced: start no more tasks, and save the movable ones. step: enum evacuation_step of abi/move.h. Repeat it until none remains. After a refusal, or 20 s without a call, the node works as before. Needs the class admin"
  in  u32 step
  in  handle authority
  out u32 remaining
  out string refusal[319]
  fail E_NO_RIGHT, E_INVALID

op signal 40 "Send a signal to this node's running tasks of a job: one rank or, with UINT32_MAX, all. target: enum job_signal_target of abi/queue.h"
  in  u64 job
  in  u32 rank
  in  u32 number
  in  u32 target
  in  handle authority
  out u32 tasks
  fail E_NO_RIGHT, E_INVALID

op receive 30 "From another job server: expect a direct move of the task with this struct task_row. It is written to the pipe `stream`, and the pipe `done` closes afterwards. E_CONFLICT: this node does not take it. Needs the class serve"
  in  bytes row[128]
  in  handle authority
  out handle stream
  out handle done
  fail E_NO_RIGHT, E_INVALID, E_CONFLICT, E_NO_MEMORY, E_FULL

op layer 50 "From this node: the root that the steps of an allocation share in the image with this hash. E_NOT_FOUND: the caller keeps `fresh`, which may have become that root"
  in  u64 job
  in  bool is_step
  in  string hash[64]
  in  handle authority
  in  handle fresh
  out handle root
  fail E_NOT_FOUND, E_NO_RIGHT

op exec 60 "Start a command in a running task of this node. It ends with `control`, and with the task. `words` each end with a zero byte. With a `terminal`, the value of TERM, all three streams are the master of a new one; otherwise they are pipes. E_AGAIN: the task is starting or being saved. E_BUSY: it is suspended"
  in  u64 job
  in  u32 rank
  in  u32 columns
  in  u32 rows
  in  string terminal[63]
  in  bytes words[3800]
  in  handle authority
  out handle control
  out handle input
  out handle output
  out handle errors
  fail E_NOT_FOUND, E_NO_RIGHT, E_INVALID, E_AGAIN, E_BUSY, E_FULL, E_NO_MEMORY

op ending 70 "The cause and code (jobs/ending.h) that a task of this node would have if it exited with this status now"
  in  u64 job
  in  u32 allocation
  in  u32 status
  in  handle authority
  out u32 cause
  out u32 code
  out u64 peak_bytes
  fail E_NOT_FOUND, E_NO_RIGHT, E_FULL

op samples 71 "The struct usage_series (jobs/usage_series.h) of a task that has started on this node"
  in  u64 job
  in  u32 rank
  in  handle authority
  out bytes series[2048]
  fail E_NOT_FOUND, E_NO_RIGHT

op stacks 90 "Start STACK_PROGRAM (abi/sampling.h) for this node's tasks of a job. It writes to the pipe `report`, and ends with `control`"
  in  u64 job
  in  bool shows_all
  in  handle authority
  out handle control
  out handle report
  fail E_NOT_FOUND, E_NO_RIGHT, E_FULL, E_NO_MEMORY

op profile 91 "As `stacks`, but the program samples for `ms`, up to `rate` times a second. `counts_idle`: also threads that wait"
  in  u64 job
  in  bool shows_all
  in  bool counts_idle
  in  u32 ms
  in  u32 rate
  in  handle authority
  out handle control
  out handle report
  fail E_NOT_FOUND, E_NO_RIGHT, E_FULL, E_NO_MEMORY, E_INVALID

op balance_among 100 "As `balance`, for a struct node_set of abi/node_set.h"
  in  bytes nodes[128]
  out u32 node
  fail E_INVALID

op processes 110 "For the agents of an MPI job that has a task on this node: the process service that cluster.node_service would give the job if it had the class nodes. The caller needs the same rights as for `exec`"
  in  u64 job
  in  handle authority
  out handle endpoint
  fail E_NOT_FOUND, E_NO_RIGHT, E_NO_MEMORY

op offer_root 120 "From this node: the root of the task that has this scratch directory. The runner holds its layer until the task's files are kept"
  in  string scratch[63]
  in  handle authority
  in  handle root
  fail E_NOT_FOUND, E_NO_RIGHT, E_ACCESS, E_FULL, E_NO_MEMORY
