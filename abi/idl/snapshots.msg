service snapshots 0x4700 level 3 "Snapshots of /data, at the file server; rows are in abi/snapshots.h. `authority` is the caller's handle to the cluster service, and needs the class admin"

op create 1 "Take a snapshot (`kind`: enum fs_snapshot_kind). E_NOT_SUPPORTED: format level 6 is not finalized. E_BUSY: /data has a file named .snapshots. E_RANGE: there are too many"
  in  u32 kind
  in  string name[255]
  in  handle authority
  out u32 epoch
  fail E_IO, E_NO_RIGHT, E_INVALID, E_EXISTS, E_RANGE, E_BUSY, E_FULL, E_NOT_SUPPORTED

op remove 2 "Its space returns in the background"
  in  string name[255]
  in  handle authority
  fail E_IO, E_NO_RIGHT, E_NOT_FOUND

op list 3 "struct fs_snapshot rows above the epoch `after`, the oldest first; none at the end. And how many the schedule keeps"
  in  u32 after
  out u32 hourly
  out u32 daily
  out bytes rows[3200]
  fail E_IO

op space 4 "struct fs_snapshot_space rows, for the caller to add up. The first position is 0, and `next` is 0 after the last"
  in  u64 position
  out u64 next
  out bytes rows[1600]
  fail E_IO, E_CORRUPT

op schedule 5 "Set how many hourly and daily snapshots are kept"
  in  u32 hourly
  in  u32 daily
  in  handle authority
  fail E_IO, E_NO_RIGHT, E_RANGE, E_BUSY, E_FULL, E_NOT_SUPPORTED

op keep 6 "Make a snapshot a manual one with this name. Epoch 0 only checks that the name is valid and free"
  in  u32 epoch
  in  string name[255]
  in  handle authority
  fail E_IO, E_NO_RIGHT, E_INVALID, E_EXISTS, E_NO_ENTRY, E_FULL
