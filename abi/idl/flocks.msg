service flocks 0x7a00 level 2 "What file servers tell the process server, on its endpoint. Its handlers call no other server"

op lost 1 "For the admin role. The open file with this badge, at the endpoint with the serial `server`, has lost its flock. `user` has opened it. The programs that rely on the lock are killed"
  in  u32 user
  in  u64 server
  in  u64 badge
  out bool has_killed
  fail E_ACCESS
