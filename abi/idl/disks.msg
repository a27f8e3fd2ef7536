service disks 0x1600 level 2 "This node's disks and Shoal's partitions on them"

op open 1 "The block endpoint of the index-th partition with this enum disk_role of abi/hardware.h. Sector 0 is the partition's start. E_AGAIN: the disk is still being checked. E_IO: a disk that may hold it cannot be read"
  in  u32 role
  in  u32 index
  out handle block
  out u32 sector_bytes
  fail E_NOT_FOUND, E_AGAIN, E_IO

op list 2 "The index-th disk, as struct disk_row"
  in  u32 index
  out bytes row[256]
  fail E_NOT_FOUND

op init 3 "Erase the index-th disk and create the partitions that this node lacks. The serial number must match. E_BUSY: this node uses the disk"
  in  u32 index
  in  string serial[40]
  fail E_NOT_FOUND, E_BUSY, E_IO, E_RANGE, E_READ_ONLY

op exercise 4 "Read 64 KiB at this many thousandths of the index-th disk, then flush it unless it is read-only. Writes nothing. A failure is the read's"
  in  u32 index
  in  u32 thousandths
  out u64 read_ns
  out u64 flush_ns
  out u32 flush_error
  fail E_NOT_FOUND, E_RANGE, E_IO

op add 6 "As `init`, but also if this node has a data partition"
  in  u32 index
  in  string serial[40]
  fail E_NOT_FOUND, E_BUSY, E_IO, E_RANGE, E_READ_ONLY

op health 7 "Asks the index-th disk of the last listing for its struct disk_health. A new warning is also logged"
  in  u32 index
  out bytes row[256]
  fail E_NOT_FOUND

op open_log 8 "As `open` for a log, with its key if it is encrypted. Sector 0 follows the header. E_AGAIN: it will open without the cluster's help. E_ACCESS: it is locked"
  in  u32 index
  out handle block
  out u32 sector_bytes
  out bytes key[64]
  fail E_NOT_FOUND, E_AGAIN, E_IO, E_ACCESS

op open_store 9 "The block endpoint of the data partition on the index-th disk, with its key if it is encrypted. Sector 0 follows the header. E_AGAIN: it has no key at present"
  in  u32 index
  out handle block
  out bytes key[64]
  fail E_IO, E_AGAIN

op encryption 10 "struct disk_encryption of abi/encryption.h for the disks of the last listing, from the first-th on. An answer that is not full is the last"
  in  u32 first
  out bytes rows[3600]

op encrypt 11 "Take the index-th disk from its users, overwrite its partitions, and make them encrypted ones with new keys. E_RANGE: one is too small. E_NOT_SUPPORTED: the CPU has no AES instructions. E_CONFLICT: the node could not rejoin without this log, since it did not boot with the cluster's only key"
  in  u32 index
  in  bool only_checks
  in  string serial[40]
  fail E_NOT_FOUND, E_IO, E_RANGE, E_NOT_SUPPORTED, E_CONFLICT

op erase 12 "Take the index-th disk from its users, and destroy its keys. E_NOT_SUPPORTED: one of its partitions is not encrypted"
  in  u32 index
  in  string serial[40]
  fail E_NOT_FOUND, E_IO, E_READ_ONLY, E_NOT_SUPPORTED
