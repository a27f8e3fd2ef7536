service fs 0x1800 level 3 "Administration of /data; rows are in abi/fs.h. The same endpoint serves `names` for paths under /data"

op holders 1 "struct fs_holder rows: how many bytes of the file each node stores. Estimated from a sample for large files"
  in  string path[1023]
  out bytes rows[2048]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_IO

op status 2 "struct fs_status, then one struct fs_store_row for each store that fits"
  lend out report
  fail E_IO

op scrub 4 "Ask every store to verify and repair all that it holds; `status` shows the progress"
  fail E_IO

op abandon 5 "Stop counting a lost node's store in quorums. Writes that only abandoned stores held are lost. `authority` is the caller's handle to the cluster service, and needs the class admin"
  in  u32 node
  in  handle authority
  fail E_NOT_FOUND, E_BUSY, E_IO, E_NO_RIGHT

op fence 6 "For job runners, before they start a task whose node was lost: replicas that this node uses from now on reject changes of nodes whose lease has ended. Needs the class serve"
  in  handle authority
  fail E_IO, E_NO_RIGHT

op depart 7 "Before a node is drained or removed (`how`: enum fs_depart), and until it may go: whether /data can do without it (`verdict`: enum fs_departure), and why. Needs the class admin"
  in  u32 node
  in  u32 how
  in  handle authority
  out u32 verdict
  out string words[159]
  fail E_IO, E_NO_RIGHT, E_INVALID, E_NOT_DELIVERED

op medium 8 "Whether /data exists and is kept in memory, as this node last learned. Asks no other node"
  out bool in_memory

op sync 9 "Commit the writes to all files that are open on this node, and wait for commits in flight"
  fail E_IO

op disks 10 "As `status`, with one struct fs_disk_row for each store that fits, from the `first` on"
  in  u32 first
  lend out report
  fail E_IO

op scan 11 "Begin to use the data partitions that this node has gained. E_BUSY: it keeps its store in memory until it reboots"
  fail E_IO, E_BUSY, E_NOT_SUPPORTED

op drain 12 "Move the data of one of a node's several disks to the other stores, or with `undo` use it again. E_FULL: they lack the room. E_BUSY: it is needed for a replica. Needs the class admin"
  in  u32 node
  in  bool undo
  in  string disk[47]
  in  handle authority
  fail E_NOT_FOUND, E_FULL, E_BUSY, E_IO, E_NO_RIGHT

op scrubbing 13 "Whether a store that is up has yet to finish a scrub. `status` does not tell that while the store shows a repair"
  out bool is_scrubbing
  fail E_IO

op await_end 14 "Retired: the server answers E_BAD_SYSCALL"

op counters 15 "What this node's server has counted since it started. Asks no other node"
  out u64 permit_requests
