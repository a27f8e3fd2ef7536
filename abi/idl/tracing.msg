service tracing 0x6800 level 4 "Examines the processes of this node, on the endpoint that identifies the caller to the process server (abi/traced.h). A thread's id may stand for its process"

op open 1 "The struct shown_program of a process that the caller may examine"
  in  u32 pid
  out bytes program[64]
  fail E_NOT_FOUND, E_NOT_PERMITTED

op read 2 "Copy from its memory, up to the first page that fails. If a file is mapped there, the caller can load that page from `file` at `offset`, and try again. `program` is its id, or 0 for any"
  in   u32 pid
  in   u64 program
  in   u64 address
  lend out data
  out  u32 count
  out  u64 offset
  out  optional handle file
  fail E_NOT_FOUND, E_NOT_PERMITTED

op write 3 "As read. If `file` is writable, the page needs a store. `forced`: also to private pages that are read-only"
  in   u32 pid
  in   u64 program
  in   u64 address
  in   bool forced
  lend in data
  out  u32 count
  out  u64 offset
  out  optional handle file
  fail E_NOT_FOUND, E_NOT_PERMITTED
