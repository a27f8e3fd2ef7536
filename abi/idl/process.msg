service process 0x0400 level 4 "Starts, ends and awaits processes of this node, for callers here and elsewhere"

op prepare 1 "Begin a new process; the handle is its control endpoint. Nothing runs until `start`. Dropping all handles before that undoes it; afterwards an attached process ends with its owner"
  in  string path[1023]
  in  u32 flags
  out handle control
  out u64 process_id
  fail E_NO_ENTRY, E_BAD_IMAGE, E_NO_MEMORY, E_FULL

op list 2 "Processes of this node from position on, as struct process_row"
  in  u64 position
  out u64 next
  out bytes rows[3900]

op kill 3 "End a process by number; code is the POSIX signal it stands for"
  in  u64 process_id
  in  u32 code
  fail E_NOT_FOUND, E_ACCESS

op find 4 "Control endpoint of a process of this node"
  in  u64 process_id
  out handle control
  fail E_NOT_FOUND, E_ACCESS

op load 5 "What placement looks at"
  out u64 free_bytes
  out u32 running
  out u32 cpus
  out u32 busy_percent

op number 6 "The number of a process of this node whose kernel_id the cluster's tables have, as that of a lock's holder"
  in  u64 kernel_id
  out u64 process_id
  fail E_NOT_FOUND

op names 7 "The name space of this node"
  out handle names

op terminals 8 "The endpoint that creates pseudo-terminals on this node"
  out handle terminals

op introduce 9 "An endpoint that identifies the caller, like STARTUP_CONTROL: for processes that the supervisor or an earlier server started"
  in  u32 pid
  in  handle process
  out handle self
  fail E_ACCESS, E_FULL

op create 10 "A pid and a Budget for a child of the caller. Dropping `self` before `attach` undoes it"
  in  u32 process_limit
  out u32 pid
  out handle budget
  out handle self
  fail E_AGAIN, E_NO_MEMORY

op attach 11 "On `self` of `create`: start the child, whose Thread has its registers"
  in  handle process
  in  handle thread
  fail E_BUSY

op image 12 "Where a file lies in the boot bundle"
  in  string path[1023]
  out u64 offset
  out u64 bytes
  out handle memory
  fail E_NO_ENTRY

op loaded 13 "From bin/loader: the result for control.start"
  in  u32 result

op wait 14 "A change of a child. `which` is as for waitpid, options are enum wait_options; pid 0: none yet"
  in  i64 which
  in  u32 options
  out u32 pid
  out u32 cause
  out u32 code
  out u64 cpu_ns
  out u64 peak_bytes
  fail E_NO_CHILD

op signal 15 "Send a signal to processes of this node. `which` is as for kill; E_NODE_BOUND: ask the node that it names"
  in  i64 which
  in  u32 number
  in  u64 detail
  fail E_NOT_FOUND, E_ACCESS, E_INVALID, E_NODE_BOUND

op identity 16 "The relations of a process; pid 0: the caller. `fenced`: it runs under a lock or lease"
  in  u32 pid
  out u32 parent
  out u32 group
  out u32 session
  out bool fenced
  fail E_NOT_FOUND

op set_group 17 "setpgid"
  in  u32 pid
  in  u32 group
  fail E_NOT_FOUND, E_ACCESS

op new_session 18 "setsid"
  fail E_ACCESS

op group_signals 19 "A Notification whose bits are sent as signals to a group of the caller's session. E_NODE_BOUND: the group is on the session's node"
  in  u32 group
  out handle signals
  fail E_ACCESS, E_NODE_BOUND

op set_terminal 20 "Set or drop the controlling terminal of the session that the caller leads"
  in  optional handle terminal
  fail E_ACCESS

op terminal 21 "The controlling terminal of the caller's session"
  out handle terminal
  fail E_NOT_FOUND

op child_options 22 "Set the caller's enum child_options"
  in  u32 options

op shared 23 "The Memory that MAP_SHARED mappings of one file use on this node; `fresh` is registered if there is none. It stays registered while a `token` is open"
  in  u64 device
  in  u64 inode
  in  handle fresh
  out handle memory
  out handle token
  fail E_FULL, E_ACCESS

op write_back 24 "When the last token of this `shared` Memory closes, its stores go to `file`. It is a struct replica"
  in  u64 device
  in  u64 inode
  in  handle file
  fail E_NOT_FOUND, E_ACCESS

op user_service 30 "This endpoint with only the rights of the user role, or of the caller's account, which the processes started through it get too"
  out handle endpoint

op login 31 "This endpoint with the rights of the account that `authority`, a handle to the cluster service, belongs to"
  in  handle authority
  out handle endpoint
  fail E_ACCESS

op machine 40 "This node's struct system_info and struct cluster_status; `cluster` is empty without a cluster service"
  out u64 uptime_ns
  out bytes system[1024]
  out bytes cluster[1024]

op services 41 "As supervisor.services, for callers on any node"
  in  u32 position
  out u32 next
  out bytes rows[3600]

op kernel_log 42 "The kernel log from position on; no text is the end"
  in  u64 position
  out u64 next
  out bytes text[3900]

op protection 44 "This node's struct protection_info"
  out bytes info[64]

op unsupported 45 "Log, once, a call or flag that the Linux runtime does not support"
  in  string text[79]
  fail E_FULL, E_INVALID

op launch 50 "prepare, control.arguments, give, limits, tree and start in one round trip. `plan` is a struct launch_plan. Unless `started`, the caller continues on `control`"
  in  bytes plan[64]
  in  string path[255]
  in  bytes strings[3600]
  in  handle first
  in  handle second
  in  handle third
  in  handle fourth
  out handle control
  out u64 process_id
  out bool started
  fail E_NO_ENTRY, E_BAD_IMAGE, E_NO_MEMORY, E_FULL

op reserve 60 "Makes a running process tree batch work, which yields to logins, and guarantees it this much; either may be 0. Admin role only"
  in  u64 process_id
  in  u64 memory_bytes
  in  u32 cpu_millis
  out u64 share
  fail E_NOT_FOUND, E_ACCESS, E_INVALID

op pids 70 "The pids of this node from position on, as u32 and in no order; `next` is 0 after the last"
  in  u32 position
  out u32 next
  out bytes pids[3900]

op details 71 "struct process_details"
  in  u32 pid
  out bytes details[256]
  fail E_NOT_FOUND

op part 72 "An enum process_part of a process that the caller may signal, from `offset` on; no data is the end"
  in  u32 pid
  in  u32 part
  in  u64 offset
  out bytes data[3900]
  fail E_NOT_FOUND, E_ACCESS, E_INVALID, E_NOT_SUPPORTED

op thread 73 "struct thread_usage of the thread with the lowest id from `least` on"
  in  u32 pid
  in  u32 least
  out bytes usage[64]
  fail E_NOT_FOUND

op switches 110 "How often that thread was woken and preempted: the low and the high half of the value of PROCESS_THREAD"
  in  u32 pid
  in  u32 least
  out u32 wakeups
  out u32 preemptions
  fail E_NOT_FOUND

op activity 74 "struct node_activity, and struct cpu_times from `first_cpu` on"
  in  u32 first_cpu
  out bytes activity[128]
  out bytes cpus[3072]

op collect 75 "As wait, with a struct ended_usage"
  in  i64 which
  in  u32 options
  out u32 pid
  out u32 cause
  out u32 code
  out bytes usage[64]
  fail E_NO_CHILD

op option 76 "Read or set an enum process_option of the caller"
  in  u32 option
  in  bool set
  in  u32 value
  out u32 before
  fail E_ACCESS, E_INVALID

op nice 77 "The lowest nice value of the processes that `kind` (0 pid, 1 group, 2 owner) and `who` select. `set` raises each to `value`"
  in  u32 kind
  in  u32 who
  in  bool set
  in  u32 value
  out u32 lowest
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_ACCESS, E_INVALID

op reference 78 "A file that stands for a process, and is readable once that has ended"
  in  u32 pid
  out handle file
  fail E_NOT_FOUND

op referent 79 "On a file of `reference`: the pid. E_NOT_FOUND: the process has been waited for"
  out u32 pid
  fail E_NOT_FOUND, E_BAD_HANDLE

op topology 90 "struct topology"
  out bytes topology[3072]

op affinity 91 "The struct cpu_mask of a thread, or with 0 of the oldest one. A `wanted` that is not empty replaces it"
  in  u32 pid
  in  u32 thread
  in  bytes wanted[32]
  out bytes mask[32]
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_INVALID

op descriptor 100 "The lowest descriptor from `least` on of a process that the caller may signal (abi/open_files.h). E_NO_ENTRY: there is none"
  in  u32 pid
  in  u32 least
  in  bool wants_file
  out u32 number
  out u32 flags
  out bool close_on_exec
  out optional handle file
  fail E_NOT_FOUND, E_NO_ENTRY, E_ACCESS, E_NOT_SUPPORTED

op known_descriptor 104 "If `descriptor` has no file for a number, because the process reads a file of its image by itself: the path and the number in the image of that"
  in  u32 pid
  in  u32 number
  out string path[240]
  out u32 inode
  fail E_NOT_FOUND, E_NO_ENTRY, E_ACCESS, E_NOT_SUPPORTED

op position 105 "The position of such a descriptor, if the process holds that itself. E_NO_ENTRY: the file's server has it"
  in  u32 pid
  in  u32 number
  out u64 position
  fail E_NOT_FOUND, E_NO_ENTRY, E_ACCESS, E_NOT_SUPPORTED

op directory 101 "STARTUP_DIRECTORY, STARTUP_TOP or STARTUP_ROOT of such a process, if it has one"
  in  u32 pid
  in  u32 slot
  out optional handle directory
  fail E_NOT_FOUND, E_ACCESS, E_INVALID, E_NOT_SUPPORTED

op region 102 "Its first struct region_info that ends above `address`. If that maps a file: the offset there, and a struct shown_name. E_NO_ENTRY: there is none"
  in  u32 pid
  in  u64 address
  out u64 offset
  out bytes region[64]
  out bytes name[1040]
  fail E_NOT_FOUND, E_NO_ENTRY, E_ACCESS, E_NOT_SUPPORTED

op name_space 103 "Whether such a process has this node's name space, and not one that it has inherited from another node"
  in  u32 pid
  out bool is_local
  fail E_NOT_FOUND, E_ACCESS, E_NOT_SUPPORTED

op signal_extended 111 "As `signal`, with the detail's extension (abi/signal.h)"
  in  i64 which
  in  u32 number
  in  u64 detail
  in  u32 extension
  fail E_NOT_FOUND, E_ACCESS, E_INVALID, E_NODE_BOUND

op flock 112 "The caller has taken or released the flock of an open file, and will notice its loss itself. If it is lost, the user's other processes that have this open file are killed"
  in  handle file
  in  bool is_held
  fail E_ACCESS, E_FULL, E_NOT_SUPPORTED

op flock_needed 113 "As `flock` for a lock that was taken, but its loss kills the caller too. With the handle of a process's owner, it counts for the user of that process"
  in  handle file
  fail E_ACCESS, E_FULL, E_NOT_SUPPORTED
