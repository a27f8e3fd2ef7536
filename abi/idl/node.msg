service node 0x3100 level 8 "The node server: a node's clock, events, the last log lines of other nodes, and shutdown. Found with cluster.node_service. `authority` is the caller's handle to the cluster service"

op clock 1 "This node's time. source: enum clock_source of abi/node.h. reference: the NTP server's address or the node that it follows. offset_ns: how far that was ahead, age_ns ago. generation: which `date -s` the time follows"
  out u64 time_ns
  out u32 source
  out u32 reference
  out i64 offset_ns
  out u64 age_ns
  out u64 generation

op set_time 2 "Set the time of the cluster, or of a node outside one. E_BUSY: a node follows an NTP server. Needs the class admin"
  in  u64 time_ns
  in  handle authority
  fail E_NO_RIGHT, E_BUSY, E_RANGE, E_NOT_DELIVERED

op record 3 "Add an admin's action to the events; node 0: it concerns none; above 1,000: this one. Without a quorum it waits in memory. Needs the class admin"
  in  u32 node
  in  string actor[95]
  in  string text[255]
  in  handle authority
  fail E_NO_RIGHT, E_FULL

op last_lines 4 "The end of another node's log, as that node sent it at time_ms. `id` is the first half of its node id"
  in  u32 node
  in  u64 id
  out u64 time_ms
  out bytes text[3600]
  fail E_NOT_FOUND

op keep_lines 5 "From another node's server: the end of its log. `id` and `boot` are the first halves of its node id and its boot id"
  in  u64 id
  in  u64 boot
  in  bytes text[3600]
  fail E_NO_RIGHT, E_NO_MEMORY

op stopped 6 "Whether this node has stopped its work for a shutdown, and whether it has begun to"
  out bool stopped
  out bool leaving

op report 7 "From another server of this node: add an event; node 0: it concerns none. It is stored later"
  in  u32 node
  in  string kind[15]
  in  string text[255]
  fail E_NO_RIGHT, E_FULL

op disks 8 "The last struct disk_health of this node's disks, from the first-th on. An answer that is not full is the last"
  in  u32 first
  out bytes rows[3584]

op all_stopped 9 "In a shutdown of all nodes: whether this node knows that all have stopped their work, and whether it has begun to stop its own"
  out bool stopped
  out bool leaving

op encryption 10 "As disks.encryption. E_TIMED_OUT: the disks server is busy"
  in  u32 first
  out bytes rows[3600]
  fail E_TIMED_OUT

op encrypt 11 "As disks.encrypt, for callers that came through NODE_ADMINS_OFFER. The disk with the log is changed at the end of a reboot, which this begins. With `undrains`, the node ends its own drain just before"
  in  u32 index
  in  bool only_checks
  in  bool undrains
  in  string serial[40]
  fail E_NO_RIGHT, E_NOT_FOUND, E_IO, E_RANGE, E_NOT_SUPPORTED, E_CONFLICT, E_BUSY
