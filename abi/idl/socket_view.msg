service socket_view 0x4c00 level 2 "Memory that the network server shares with the programs of its node. Optional"

op open 1 "Of a socket or an epoll set: a new view (abi/socket_view.h). It closes the one that there was"
  out handle memory
  fail E_NOT_SUPPORTED, E_NO_MEMORY

op ring 2 "After a call with SOCKET_MAY_SHARE has failed with E_BUSY: the ring (abi/pipe_ring.h) of that direction. Each end gets it once"
  in  bool writes
  out handle memory
  out u32 capacity
  fail E_NOT_FOUND
