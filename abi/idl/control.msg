service control 0x0500 level 4 "One process, at its process server. Answers the process service too (STARTUP_CONTROL): a program's children run on its own node"

op arguments 1 "argv, then the environment, then the working directory: strings ended by 0. May be called repeatedly to append, cut anywhere; argc and envc are the whole counts each time"
  in  u32 argc
  in  u32 envc
  in  bytes strings[3900]
  fail E_TOO_LONG, E_BUSY

op give 2 "A handle for a startup slot (abi/startup.h)"
  in  u32 slot
  in  handle object
  fail E_RANGE, E_BUSY

op limits 3 "Memory limit in bytes and highest priority"
  in  u64 memory_bytes
  in  u32 priority
  fail E_BUSY, E_NO_MEMORY

op start 4 "Run it"
  fail E_NO_ENTRY, E_BAD_IMAGE, E_NO_MEMORY, E_BUSY

op wait 5 "Until it has ended (the caller's deadline bounds the wait)"
  out u32 cause
  out u32 code
  out u64 detail
  fail E_BUSY

op kill 6 "End it; code is the POSIX signal it stands for"
  in  u32 code

op watch 7 "Signal `bits` when it has ended"
  in  handle notification
  in  u64 bits

op detach 8 "It no longer ends with its owner's handle"

op tree 9 "Before `start`: enum tree_flags, a CPU limit in thousandths of a core (0: none), and for a remote caller its process group and session"
  in  u32 flags
  in  u32 cpu_millis
  in  u32 group
  in  u32 session
  fail E_BUSY, E_INVALID

op signal 10 "Send a signal to the process and to its descendants in the same process group"
  in  u32 number
  fail E_INVALID

op freeze 11 "Freeze or thaw the process and all its descendants"
  in  bool frozen

op usage 12 "What the process and its descendants use"
  out u64 memory_bytes
  out u64 peak_bytes
  out u64 cpu_ns

op renew 13 "Let a TREE_RENEWED tree run for another TREE_RENEWAL_MS"

op stops 14 "Signal the stop signal's bit whenever the process stops, except through `signal`"
  in  handle notification

op outcome 15 "`wait`, with what `usage` would have said when it ended"
  out u32 cause
  out u32 code
  out u64 detail
  out u64 peak_bytes
  out u64 cpu_ns
  fail E_BUSY

op signal_tree 25 "Send a signal to the process, to all its descendants, or to both"
  in  u32 number
  in  bool itself
  in  bool descendants
  fail E_INVALID

op notify_descendants 26 "Send a signal to those of its descendants that have a handler for it"
  in  u32 number
  fail E_INVALID

op terminate 20 "Send a signal to the process and all its descendants. From then on they may outlive it, until `kill`. Signal 0 only counts them"
  in  u32 number
  out u32 running
  fail E_INVALID

op join 30 "Before `start`: it is to run within the limits of this task of its user, and to end with it"
  in  u64 process_id
  fail E_BUSY, E_NOT_FOUND, E_ACCESS, E_NOT_SUPPORTED

op root 40 "STARTUP_ROOT of the process, or else of its oldest descendant that has one. For its starter on this node"
  out handle root
  fail E_NOT_FOUND, E_ACCESS

op memory_kills 50 "How many of its descendants were killed for lack of memory, not counting those with a limit of their own"
  out u32 count

op start_with 60 "`give` for two slots, and `start`"
  in  u32 first_slot
  in  u32 second_slot
  in  handle first
  in  handle second
  fail E_RANGE, E_NO_ENTRY, E_BAD_IMAGE, E_NO_MEMORY, E_BUSY

op conclusion 61 "`outcome`, with `memory_kills` and a task's share (abi/share.h). `is_final`: no descendant is left, so `memory_kills` cannot rise"
  out u32 cause
  out u32 code
  out u64 detail
  out u64 peak_bytes
  out u64 cpu_ns
  out u64 share
  out u32 memory_kills
  out bool is_final
  fail E_BUSY
