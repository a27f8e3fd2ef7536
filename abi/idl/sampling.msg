service sampling 0x6900 level 4 "Reads the threads of a task's processes, for `job stack` (abi/sampling.h). It is on the same endpoint as `tracing`"

op members 1 "The running processes of a task from `position` on, as struct task_member and without those of `job exec`. `next` is 0 after the last"
  in  u64 task
  in  u32 position
  out u32 next
  out bytes members[3900]
  fail E_NOT_FOUND

op pause 2 "Stop the process until `resume`, or for SAMPLING_PAUSE_MS. `root` is the image that it runs in. E_AGAIN: it is paused already"
  in  u32 pid
  out optional handle root
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_AGAIN

op resume 3 "End the caller's pause. E_TIMED_OUT: it has ended by itself"
  in  u32 pid
  fail E_NOT_FOUND, E_TIMED_OUT

op thread 4 "The struct captured_thread with this index. E_NO_ENTRY: past the last"
  in  u32 pid
  in  u32 index
  out bytes thread[320]
  fail E_NOT_FOUND, E_NOT_PERMITTED, E_NO_ENTRY

op read 5 "Copy from its memory, up to the first page that fails"
  in   u32 pid
  in   u64 address
  lend out data
  out  u32 count
  fail E_NOT_FOUND, E_NOT_PERMITTED
