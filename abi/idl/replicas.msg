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
