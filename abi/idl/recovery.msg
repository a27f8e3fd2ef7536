service recovery 0x3a00 level 3 "What the mover needs of /data to save open files and to undo a task's changes. It names objects by inode and link id; rows are in abi/recovery.h. `authority` is a System handle with RIGHT_MANAGE. `task` and `journal` are those of a struct task_mark, but a member with JOURNAL_OF_JOB gives the task of member 0"

op volume 1 "The random number that tells this file system from any other, such as one restored from its backup"
  in  handle authority
  out u64 volume
  fail E_NO_RIGHT, E_IO

op describe 2 "struct data_inode"
  in  u64 inode
  in  bool with_path
  in  handle authority
  out bytes row[1200]
  fail E_NO_RIGHT, E_NO_ENTRY, E_IO

op find 3 "A directory's entry"
  in  u64 directory
  in  string name[255]
  in  handle authority
  out u64 inode
  out u64 link
  fail E_NO_RIGHT, E_NO_ENTRY, E_IO

op move 4 "Rename an entry for an undo, under its journal. With `to_directory` 0, remove it. E_BUSY: the entry has another link id, or its inode another token. E_NO_ENTRY: a directory is gone or hidden"
  in  u64 task
  in  u64 journal
  in  u64 directory
  in  string name[255]
  in  u64 link
  in  u64 token
  in  u64 to_directory
  in  string to_name[255]
  in  handle authority
  fail E_NO_RIGHT, E_BUSY, E_EXISTS, E_NOT_EMPTY, E_NO_ENTRY, E_INVALID, E_FULL, E_IO

op open 5 "Open an inode for the task with the rights of `user`, who must own it or be permitted by its mode. A directory may have been removed. Unless `token` is 0, every change fails with E_BUSY once the inode has another one"
  in  u64 inode
  in  u32 user
  in  u32 flags
  in  u64 position
  in  u64 task
  in  u64 token
  in  handle authority
  out handle file
  fail E_NO_RIGHT, E_NO_ENTRY, E_ACCESS, E_IO

op seal 6 "Make the journal with this inode reject all further records"
  in  u64 inode
  in  handle authority
  fail E_NO_RIGHT, E_NO_ENTRY, E_IO

op commit 7 "Commit all that the task has written on this node"
  in  u64 task
  in  handle authority
  fail E_NO_RIGHT, E_IO

op save 8 "On an open file: commit it, and describe it as a struct data_file. E_AGAIN: its program has yet to learn of a failed write or a lost lock"
  in  bool with_path
  in  handle authority
  out bytes row[1200]
  fail E_NO_RIGHT, E_AGAIN, E_IO

op save_lock 9 "On an open file: one of its locks, as a struct saved_lock"
  in  u64 index
  in  handle authority
  out bytes row[32]
  fail E_NO_RIGHT, E_NOT_FOUND

op hold 10 "On an open file: keep it from being deleted while `directory` exists. If it holds locks, count from now on how often exclusive locks on their bytes change hands; and unless `anchor` is 0, keep other programs from taking conflicting ones while that inode exists"
  in  u64 task
  in  u64 directory
  in  u64 anchor
  in  handle authority
  out u64 lock_count
  fail E_NO_RIGHT, E_FULL, E_IO

op lock 11 "On an open file: take a struct saved_lock for the task"
  in  u64 task
  in  bytes row[32]
  in  handle authority
  fail E_NO_RIGHT, E_AGAIN, E_FULL, E_IO

op map 12 "On an open file: as file.memory for a shared mapping, whose stores are the task's from now on. `is_alone`: the caller has found that no other program has it mapped"
  in  u64 task
  in  u64 journal
  in  u64 low
  in  u64 high
  in  bool stores
  in  bool is_alone
  in  handle authority
  out handle memory
  fail E_NO_RIGHT, E_NO_MEMORY, E_IO

op has_link 13 "Whether the name with this link id still exists"
  in  u64 inode
  in  u64 link
  in  handle authority
  fail E_NO_RIGHT, E_NO_ENTRY, E_IO

op guard 14 "For an undo: keep all but the task from locking the inode while the inode `anchor` exists; 0 only checks. E_AGAIN: a lock stays held for some seconds. E_BUSY: `token` is neither 0 nor the inode's. E_EXISTS: `own_directory` is not 0, and a checkpoint outside it holds the inode"
  in  u64 inode
  in  u64 token
  in  u64 task
  in  u64 anchor
  in  u64 own_directory
  in  handle authority
  fail E_NO_RIGHT, E_NO_ENTRY, E_AGAIN, E_BUSY, E_EXISTS, E_FULL, E_IO

op find_used 15 "One of these inodes that another program than the task keeps open to write or to lock for some seconds, or 0. With `retires`, those who only read it can no longer lock it"
  in  u64 task
  in  bool retires
  in  bytes inodes[2048]
  in  handle authority
  out u64 inode
  fail E_NO_RIGHT, E_IO

op skip_holes 16 "On an open file: the first offset from this one on that may have committed data; all ones if there is none"
  in  u64 offset
  in  handle authority
  out u64 data_offset
  fail E_NO_RIGHT, E_IO

op settle 17 "Wait for the calls on this node whose callers have ended, and commit all buffered writes. Afterwards no program that had ended before can change /data"
  in  handle authority
  fail E_NO_RIGHT, E_IO

op begin 18 "Create the directory of a watched task, with the journal of this attempt. E_EXISTS: it has a directory already"
  in  u64 task
  in  u64 journal
  in  u32 attempt
  in  handle authority
  fail E_NO_RIGHT, E_EXISTS, E_NO_ENTRY, E_FULL, E_IO

op abandon 19 "Make a journal of a task on this node record nothing more, and free its space"
  in  u64 task
  in  u64 journal
  in  handle authority
  fail E_NO_RIGHT, E_IO
