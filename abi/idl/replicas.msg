service replicas 0x4a00 level 3 "Where /data keeps its replicas; rows are in abi/fs.h. The file server's endpoint serves it"

op where_at 1 "As fs.where, for a path that may start at an open directory, as in directory.msg"
  in  u64 position
  in  bool verify
  in  bool follow
  in  string path[1023]
  in  handle directory
  out u64 next
  out bytes rows[3840]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_IO, E_CORRUPT

op get_mirror 2 "Whether /data keeps replicas on several disks while a single node has all stores"
  out bool is_on
  fail E_IO

op set_mirror 3 "Switch that on or off; the data then moves in the background. E_FULL: the copies do not fit. E_NOT_SUPPORTED: the format level is below 7. `authority` is the caller's handle to the cluster service, and needs the class admin"
  in  bool is_on
  in  handle authority
  fail E_FULL, E_NOT_SUPPORTED, E_IO, E_NO_RIGHT
