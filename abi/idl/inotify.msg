service inotify 0x5400 level 2 "Change events, with the masks of abi/inotify.h and the records of abi/file_event.h. A node's name space keeps its queues and watches, and its other file servers report to it. Ops from 10 on need the admin role. The level lets the server of /data call the name space"

op create 1 "On the name space: an empty queue. It is read as a file, and gives E_AGAIN instead of waiting. `is_movable`: the caller's task is"
  out bool is_movable
  out handle queue
  fail E_FULL

op watch_at 2 "On the server of a path, as in directory.msg: add or change a watch. A new one gets the number `wanted`, unless that is 0; IN_Q_OVERFLOW then says that it has missed changes"
  in  u32 mask
  in  u32 wanted
  in  bool follow
  in  string path[2039]
  in  handle directory
  in  handle queue
  out u32 watch
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_EXISTS, E_FULL, E_NOT_SUPPORTED

op remove 3 "On a queue: end a watch"
  in  u32 watch

op pending 4 "On a queue: the size of its events"
  out u32 bytes

op attach 10 "On the name space: the rest of watch_at, for a file that its server has found and checked"
  in  u32 mask
  in  u32 wanted
  in  u64 space
  in  u64 id
  in  handle queue
  out u32 watch
  fail E_EXISTS, E_FULL

op report 11 "On the name space: a struct file_event has happened"
  in  bytes event[640]

op watched 12 "On the name space: struct watched_file of each watch on /data, from `index` on; none at the end"
  in  u32 index
  out u32 next
  out bytes files[3840]

op label 13 "On the name space: the stored file at `path` has this name in a directory of a layer, and takes over the watches of that layer's file `original`. `id` is its own"
  in  u64 space
  in  u64 directory
  in  u64 original
  in  string name[255]
  in  string path[63]
  out u64 id
  fail E_NO_ENTRY, E_FULL

op resume 14 "On the server of /data or the client of a mount: start to report for watches that the caller has attached"

op watched_files 15 "As `watched`, for the files of `space`"
  in  u64 space
  in  u32 index
  out u32 next
  out bytes files[3840]
