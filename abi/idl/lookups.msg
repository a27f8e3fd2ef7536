service lookups 0x4b00 level 3 "Requests for paths whose answers come with timed grants (abi/timed_grants.h). The call goes to the endpoint that takes names.msg. A `ticket` of 0 says that there is no grant. Optional"

op look_up 1 "As names.attributes, but a missing file has the kind 0. The answer may enter the caller's table (abi/lookups.h). Unless it `has_grant`, the caller gets one for that table. `now_ns` is the server's monotonic clock"
  in  bool has_grant
  in  string path[240]
  out u64 ticket
  out u64 buckets
  out u64 now_ns
  out bytes attributes[128]
  fail E_NOT_DIRECTORY, E_SYMLINK

op open 2 "As directory.open_at for reading. A regular file comes with the answer of direct_read.lend"
  in  bool follow
  in  string path[2039]
  in  optional handle directory
  out handle file
  out u32 kind
  out u64 bytes
  out u64 ticket
  out bytes attributes[128]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_FULL
