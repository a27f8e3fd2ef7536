service transfer 0x4800 level 3 "What a backup and a restore need of /data; rows are in abi/transfer.h. `snapshot` and `base` are epochs of snapshots. Snapshot 0 is /data itself, and base 0 is empty. E_NO_ENTRY: one was removed. `authority` is the caller's handle to the cluster service, and needs the class admin"

op volume 1 "The file system's random number, and the last range of ids that it has given out"
  in  handle authority
  out u64 volume
  out u32 last_range
  fail E_NO_RIGHT, E_IO

op list 2 "A directory's entries from a position on, hidden ones too. Directory 0 has only the root. The first position is 0, and `next` is 0 after the last. With `only_added`: those that the base lacks, without attributes. In a snapshot, an entry of kind 0 has an inode that cannot be read"
  in  u32 snapshot
  in  u32 base
  in  u64 directory
  in  u64 position
  in  bool only_added
  in  handle authority
  lend out entries
  out u64 next
  out u32 count
  fail E_NO_RIGHT, E_NO_ENTRY, E_CORRUPT, E_IO

op extents 3 "struct transfer_extent rows for a file's data from `offset` to `next` that may differ from the base's. `is_cut`: at `next` it has a hole, and the base has data"
  in  u32 snapshot
  in  u32 base
  in  u64 inode
  in  u64 offset
  in  handle authority
  out u64 next
  out bool is_cut
  out bytes rows[3200]
  fail E_NO_RIGHT, E_NO_ENTRY, E_IO

op open 4 "Open an inode: in a snapshot to read, and else to write"
  in  u32 snapshot
  in  u64 inode
  in  handle authority
  out handle file
  fail E_NO_RIGHT, E_NO_ENTRY, E_IO

op reserve 5 "Keep the ids up to this range for restored inodes. E_NOT_SUPPORTED: format level 6 is not finalized"
  in  u32 last_range
  in  handle authority
  fail E_NO_RIGHT, E_NOT_SUPPORTED, E_RANGE, E_FULL, E_IO

op create 6 "Create these entries in order, each with its inode. E_EXISTS: a name or an id is in use"
  in  handle authority
  lend in entries
  fail E_NO_RIGHT, E_INVALID, E_EXISTS, E_NO_ENTRY, E_FULL, E_IO

op change 7 "Apply one entry (enum transfer_change)"
  in  u32 change
  in  u64 trash
  in  handle authority
  lend in entry
  fail E_NO_RIGHT, E_INVALID, E_EXISTS, E_NO_ENTRY, E_NOT_EMPTY, E_FULL, E_IO
