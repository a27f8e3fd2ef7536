service pipe_ring 0x4500 level 3 "Faster use of a busy pipe, asked for at one of its ends. abi/pipe_ring.h has the rules of its shared ring. Optional"

op ticket 1 "A new ticket, and the direction of this end"
  out u64 ticket
  out bool writes
  fail E_NOT_SUPPORTED

op attach 2 "After a read or write with this ticket has failed with E_BUSY: the ring. Each end gets it once"
  in  u64 ticket
  out handle memory
  out u32 capacity
  fail E_NOT_FOUND

op read_ahead 3 "A private read end for a process that reads ahead. If it closes after a read_bulk that gave bytes, with no later read_bulk or unread, the pipe's next read fails with E_IO"
  out handle end
  fail E_NOT_SUPPORTED, E_FULL

op expect_more 4 "At a write end. While this is set, a read at the end of the input fails with E_IO, so a writer that is lost does not seem to have finished"
  in  bool is_expected
  fail E_NOT_SUPPORTED
