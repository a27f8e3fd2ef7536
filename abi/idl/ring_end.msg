service ring_end 0x5c00 level 2 "The shared ring of a pipe, or of one direction of a socket, asked for at one of its ends. abi/pipe_ring.h has the rules. Optional"

op join 1 "After a read or write has failed with E_BUSY: the ring, and the serial number by which the other messages name it. Each end gets it once. A socket's ticket is 0"
  in  bool writes
  in  u64 ticket
  out handle memory
  out u32 capacity
  out u64 serial
  fail E_NOT_FOUND

op report 2 "The server is to look at the ring, which may be full or closed. With `wakes` it tells those who watch the other end. With `bits` it signals that end's Notification, and returns it"
  in  bool writes
  in  u64 serial
  in  bool wakes
  in  u64 bits
  out optional handle notification
  fail E_NOT_FOUND

op listen 3 "Sets the Notification of this end for the life of the ring"
  in  bool writes
  in  u64 serial
  in  handle notification
  fail E_NOT_FOUND, E_EXISTS, E_FULL

op claim 4 "The caller reports the events of a subscription (file.watch) until one of these rings closes. A direction that is not subscribed to has the serial number 0"
  in  u64 token
  in  u32 key
  in  u64 input_serial
  in  u64 output_serial
  out u32 events
  out u64 data
  fail E_NOT_FOUND, E_NOT_SUPPORTED
