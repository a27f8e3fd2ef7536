service pipe_ring 0x4500 level 3 "The shared ring of a busy pipe, asked for at one of its ends. abi/pipe_ring.h has the rules. Optional"

op ticket 1 "A new ticket, and the direction of this end"
  out u64 ticket
  out bool writes
  fail E_NOT_SUPPORTED

op attach 2 "After a read or write with this ticket has failed with E_BUSY: the ring. Each end gets it once"
  in  u64 ticket
  out handle memory
  out u32 capacity
  fail E_NOT_FOUND
