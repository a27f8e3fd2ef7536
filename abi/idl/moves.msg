service moves 0x3300 level 5 "Moves and checkpoints of tasks, on a connection to the scheduler. Rows are in abi/move.h. A non-empty `refusal` says why nothing was changed"

op step 1 "For job servers: commit an enum move_event of an allocation, and get its struct move_row. E_CONFLICT: the event does not apply any more"
  in  u32 node
  in  u64 fence
  in  u64 job
  in  u32 allocation
  in  u32 event
  in  u64 checkpoint
  in  string reason[159]
  out bytes row[512]
  fail E_NO_RIGHT, E_CONFLICT

op request 2 "Move a running task to a node"
  in  u64 job
  in  u32 rank
  in  u32 node
  in  bool force
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT

op suspend 3 "Save and stop a job's tasks, or let them continue"
  in  u64 job
  in  bool suspended
  in  bool force
  out string refusal[255]
  fail E_NOT_FOUND, E_NO_RIGHT

op rows 4 "struct move_row of a job's tasks, from a rank on"
  in  u64 job
  in  u32 rank
  out bool suspended
  out bytes rows[3900]
  fail E_NOT_FOUND

op reach 5 "For job servers: commit that an allocation's task has done these things under a journal, as bits by enum reach_kind. since: what it has done under that journal and later ones. E_CONFLICT: the allocation has ended"
  in  u32 node
  in  u64 fence
  in  u64 job
  in  u32 allocation
  in  u64 journal
  in  u32 kinds
  out u32 since
  fail E_NO_RIGHT, E_CONFLICT

op overdue 20 "struct overdue_row of the jobs with an id above `after` that have tasks whose checkpoints are overdue"
  in  u64 after
  out bytes rows[3900]

op saved 21 "struct saved_job_row of the unfinished movable jobs that have started, with an id above `after`"
  in  u64 after
  in  u32 most
  out bytes rows[3900]

op member_nodes 22 "struct node_set of the nodes that have a member of a job, which leaves as a whole with any of them"
  out bytes nodes[128]

op direct 30 "For job servers: commit a struct direct_report, and get a struct direct_answer. E_CONFLICT: the task is not this node's"
  in  bytes report[128]
  out bytes answer[128]
  fail E_NO_RIGHT, E_INVALID, E_CONFLICT

op barrier 40 "For job servers: a member gives a struct barrier_report, and gets a struct barrier_answer once the barrier is passed or abandoned. E_CONFLICT: the allocation has ended"
  in  bytes report[256]
  out bytes answer[256]
  fail E_NO_RIGHT, E_INVALID, E_CONFLICT
