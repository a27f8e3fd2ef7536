service file 0x0300 level 3 "An open file, directory, pipe end or terminal. Closing the last handle closes it"

op read 1 "Up to `count` bytes from `offset` (all ones: from its own position, which moves); 0 bytes is the end"
  in  u64 offset
  in  u32 count
  out bytes data[4000]
  fail E_IS_DIRECTORY, E_IO, E_PIPE

op write 2 "Append or write at `offset` (all ones: at its own position)"
  in  u64 offset
  in  bytes data[4000]
  out u32 written
  fail E_IS_DIRECTORY, E_READ_ONLY, E_FULL, E_IO, E_PIPE

op read_bulk 3 "As read, into the lent Memory, up to 64 KiB"
  in   u64 offset
  lend out data
  out  u32 count
  fail E_IS_DIRECTORY, E_IO, E_PIPE

op write_bulk 4 "As write, from the lent Memory"
  in   u64 offset
  lend in data
  out  u32 written
  fail E_IS_DIRECTORY, E_READ_ONLY, E_FULL, E_IO, E_PIPE

op stat 5 "What it is"
  out u32 kind
  out u32 mode
  out u64 bytes
  out u64 modified_ns
  out u64 inode

op seek 6 "Move its own position"
  in  i64 offset
  in  u32 whence
  out u64 position
  fail E_RANGE, E_PIPE

op truncate 7 "Set its length"
  in  u64 bytes
  fail E_READ_ONLY, E_FULL, E_IS_DIRECTORY

op readdir 8 "Entries from position on: each u32 kind, u32 name length, name padded to 4"
  in  u64 position
  out u64 next
  out bytes entries[3900]
  fail E_NOT_DIRECTORY

op list 40 "As readdir, with a u64 inode number after each padded name. Optional"
  in  u64 position
  out u64 next
  out bytes entries[3900]
  fail E_NOT_DIRECTORY

op terminal_get 9 "E_NOT_SUPPORTED unless it is a terminal"
  out u32 mode
  out u32 columns
  out u32 rows
  fail E_NOT_SUPPORTED

op terminal_set 10 "Mode: TERMINAL_RAW, TERMINAL_NO_ECHO, TERMINAL_BINARY of abi/file.h"
  in  u32 mode
  fail E_NOT_SUPPORTED

op terminal_owner 11 "Who is told of ^C: bit 0 of this Notification; ends when the handle is dropped"
  in  optional handle interrupt
  fail E_NOT_SUPPORTED

op poll 12 "Signal `bits` once as soon as it can be read (1) or written (2) without waiting; tells what holds now"
  in  u32 events
  in  u64 bits
  in  optional handle notification
  out u32 ready
  fail E_NOT_SUPPORTED

op attributes 13 "struct file_attributes. Optional, as are ops 14 to 19: a server without it answers E_BAD_SYSCALL"
  out bytes attributes[128]

op change 14 "Set the attributes that `which` selects (enum file_change)"
  in  u32 which
  in  u32 mode
  in  u32 user
  in  u32 group
  in  u64 accessed_ns
  in  u64 modified_ns
  fail E_READ_ONLY

op sync 15 "Return once all written data is durable. libc also calls it when it closes a writable file under /data"
  fail E_IO, E_FULL

op lock 16 "Lock or unlock (enum file_lock_type) bytes first..last. `owner` is a process id for fcntl, or FILE_LOCK_FLOCK. A lock also ends with the open file that took it"
  in  u32 type
  in  bool wait
  in  u64 owner
  in  u64 first
  in  u64 last
  fail E_AGAIN, E_DEADLOCK, E_FULL

op lock_test 17 "A lock that conflicts with the one described; held_type is FILE_UNLOCKED if there is none"
  in  u32 type
  in  u64 owner
  in  u64 first
  in  u64 last
  out u32 held_type
  out u64 held_owner
  out u64 held_first
  out u64 held_last

op flags 18 "Replace the open flags in `mask` (only OPEN_APPEND can change) and return all of them"
  in  u32 mask
  in  u32 value
  out u32 flags

op path 19 "The absolute path of an open directory, for fchdir and the *at calls"
  out string path[1023]
  fail E_NOT_DIRECTORY, E_NO_ENTRY

op name 60 "The present path of any open file, in its server's naming; empty if it has none. Optional"
  out u32 device
  out u64 inode
  out string path[1023]

op unread 20 "Put the first `count` lent bytes back at the front of the pipe that they were read from. Optional"
  in   u32 count
  lend in data
  fail E_FULL, E_RANGE, E_NOT_SUPPORTED

op memory 21 "The Memory that holds a regular file, at least its bytes from `first` on for `length`; `flags` are enum file_map. Optional"
  in  u32 flags
  in  u64 first
  in  u64 length
  out handle memory
  out u64 offset
  out u64 bytes
  fail E_NOT_SUPPORTED, E_NODE_BOUND, E_BUSY, E_FULL, E_TOO_BIG, E_READ_ONLY, E_IO

op watch 22 "Change the subscription `key` of this file in the set `token` (enum watch_action). `server` tells servers apart. Optional"
  in  u32 action
  in  u64 token
  in  u32 key
  in  u32 events
  in  u64 data
  out u64 server
  out optional handle set
  fail E_NOT_SUPPORTED, E_EXISTS, E_NO_ENTRY, E_FULL

op collect 23 "Of a set: up to `most` struct watch_event, and whether it has more. If it has none, it signals `bits` once when that changes"
  in  u32 most
  in  u64 bits
  in  optional handle notification
  out bool more
  out bytes events[2048]
  fail E_FULL

op timer 24 "Of a timer: when it was to expire, and a new setting (enum timer_action). A time of 0 stops it"
  in  u32 action
  in  u64 time_ns
  in  u64 interval_ns
  out u64 left_ns
  out u64 was_interval_ns

op merge 25 "Write those bytes of `data` at `offset` whose bit in `mask` is set, lowest bit first. Optional"
  in  u64 offset
  in  bytes data[2048]
  in  bytes mask[256]
  fail E_READ_ONLY, E_FULL, E_INVALID

op xattr 45 "Read or change extended attributes (enum xattr_action). Optional"
  in  u32 action
  in  bytes argument[4000]
  out bytes answer[4000]
  fail E_NOT_FOUND, E_EXISTS, E_NOT_SUPPORTED, E_NOT_PERMITTED, E_READ_ONLY, E_FULL, E_QUOTA

op allocate 46 "Apply an enum allocate_action to the first `done` bytes of a range, at least one. Optional"
  in  u32 action
  in  u64 offset
  in  u64 bytes
  out u64 done
  fail E_TOO_BIG, E_FULL, E_QUOTA

op capacity 50 "What a pipe can hold. Unless `bytes` is 0, that first becomes the next power of two pages. Optional"
  in  u32 bytes
  out u32 capacity
  fail E_NOT_SUPPORTED, E_NOT_PERMITTED, E_BUSY

op peek 51 "Copy the front of a pipe into the lent Memory, and leave it there. Optional"
  lend out data
  out  u32 count
  fail E_NOT_SUPPORTED
