service scratch 0x5a00 level 2 "Files of the name space that spill to the node's disks. It needs the admin role; the structures are in abi/scratch.h. The level lets the server of /data call the name space"

op area 1 "Files that are created below the directory may spill. Together they may have `limit_bytes`, and `reserved_bytes` is their task's memory. 0: there is no such number"
  in  u64 limit_bytes
  in  u64 reserved_bytes
  in  bool is_layer
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_EXISTS, E_FULL

op spilled 2 "For the mover: how much of the file with this saved_node.id is outside memory"
  in  u64 id
  out u64 bytes

op next 3 "For the server of /data: wait for a struct scratch_order. `server` names this run of it; a new one gets the unfinished orders again"
  in   u64 server
  lend out data
  out  bytes order[64]
  fail E_FULL

op done 4 "The result of an order, with its place if it was a write, and the number of slots that can still be taken"
  in   u32 error
  in   u64 free_slots
  in   bytes order[64]
  lend in data

op held 5 "The slots of a store that the name space has, each a u32. `next` is 0 after the last"
  in  u64 store
  in  u32 position
  out u32 next
  out bytes slots[4000]

op waits 6 "For the mover: whether a request of this task waits for a disk. It may then be carried out at any time"
  in  u64 task
  out bool is_waiting

op fault 7 "For the name space's own pager threads: serve a struct page_fault"
  in  u64 memory
  in  u64 offset
  in  bool stores
  fail E_IO, E_FULL

op capacity 8 "For the job server: the space that areas with a limit have or can get. `in_memory`: the node has no disk. E_AGAIN while the disks are measured"
  out u64 bytes
  out bool in_memory
  fail E_AGAIN

op nominal 9 "For the image server: the files of this layer's area get nominal owners, which only their real owner sees and changes"
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_INVALID

op lasting 10 "For the image server: this area outlives its programs, so it must leave names and memory to the others"
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_INVALID

op refused 20 "For the job server: why a write of this share (REPLY_SHARE) last found no space, as enum shortage of os/shortages.h"
  in  u64 share
  out u32 shortage

op soften 21 "Turns the limit of a directory's area into a minimum: the area may have that much, or as much as one without a limit"
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_INVALID

op begin 30 "For the job server: makes a task's directory, and `area` on it. With `has_view` it also gives it to `owner`, and answers as names.view. After an error, the directory may exist"
  in  u64 limit_bytes
  in  u64 reserved_bytes
  in  u64 job
  in  u32 owner
  in  bool has_view
  in  bool movable
  in  string path[63]
  out string directory[63]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_EXISTS, E_FULL, E_INVALID

op end 31 "For the job server: removes a task's view unless that is empty, then the unchanged clones in its directory that `names` lists, each ended by 0, and then that directory"
  in  string view[63]
  in  string path[63]
  in  bytes names[3800]
  fail E_NO_ENTRY, E_NOT_EMPTY, E_INVALID
