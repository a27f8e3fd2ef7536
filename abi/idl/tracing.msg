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

op thread 4 "A thread of process `pid` that has a host or a tracer. Anybody may ask. `tracer` 0: it has none"
  in  u32 pid
  in  u32 thread
  out u32 process
  out u32 tracer
  out bool is_stopped
  out bool has_ended
  out bytes name[16]
  fail E_NOT_FOUND

op signal 5 "As process.signal, to a thread that has a host"
  in  u32 pid
  in  u32 thread
  in  u32 number
  in  u64 detail
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_INVALID, E_AGAIN

op attach 10 "The caller becomes the tracer of a thread"
  in  u32 thread
  in  u32 settings
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_AGAIN

op record 11 "The record of a stopped tracee"
  in  u32 thread
  out bytes record[3900]
  fail E_NOT_FOUND, E_NOT_PERMITTED

op amend 12 "Overwrite that record"
  in  u32 thread
  in  bytes record[3900]
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_INVALID

op configure 13 "Replace the settings of a stopped tracee, except TRACE_SEIZED"
  in  u32 thread
  in  u32 settings
  fail E_NOT_FOUND, E_NOT_PERMITTED

op resume 14 "Answer its `stop` with an enum trace_mode"
  in  u32 thread
  in  u32 mode
  in  u32 signal
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_IO

op interrupt 15 "Ask a tracee with TRACE_SEIZED to stop"
  in  u32 thread
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_IO

op release 16 "End the caller's traces of its own threads"

op offer 20 "The caller's parent becomes the tracer of this thread of the caller"
  in  u32 thread
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_AGAIN

op follow 21 "A new thread or child gets the tracer of its creator. A parent and its child both ask, and the first one counts"
  in  u32 creator
  in  u32 thread
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_AGAIN

op check 22 "From a host, with an enum check_occasion: its enum trace_requests. After an exec that was traced, `former` is the id that the thread had"
  in  u32 thread
  in  u32 occasion
  out u32 settings
  out u32 mode
  out u32 requests
  out u32 former
  fail E_NOT_FOUND

op stop 23 "From a host: report `code`, drop the `answered` requests, and wait for `resume`. `record` is an address"
  in  u32 thread
  in  u32 code
  in  u32 answered
  in  u64 record
  in  u32 record_bytes
  out u32 settings
  out u32 mode
  out u32 signal
  fail E_NOT_FOUND, E_INVALID

op leave 24 "From a host: the thread ends"
  in  u32 thread
  in  u32 status
  fail E_NOT_FOUND
