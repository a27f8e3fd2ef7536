service names 0x0200 level 3 "The name space: files of the boot bundle, /tmp, and endpoints bound to paths. Paths are absolute"

op open 1 "Open a file, directory, terminal or service"
  in  u32 flags
  in  u32 mode
  in  string path[2039]
  out handle file
  out u32 kind
  out u64 bytes
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_IS_DIRECTORY, E_EXISTS, E_READ_ONLY, E_FULL

op stat 2 "What a path names"
  in  string path[2039]
  out u32 kind
  out u32 mode
  out u64 bytes
  out u64 modified_ns
  out u64 inode
  fail E_NO_ENTRY, E_NOT_DIRECTORY

op unlink 3 "Remove a file, binding or empty directory"
  in  u32 directory
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_IS_DIRECTORY, E_NOT_EMPTY, E_READ_ONLY

op mkdir 4 "Make a directory"
  in  u32 mode
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_EXISTS, E_READ_ONLY, E_FULL

op rename 5 "Rename within one file system"
  in  string from[2039]
  in  string to[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_IS_DIRECTORY, E_NOT_EMPTY, E_READ_ONLY

op bind 6 "Give an endpoint of the file service (or any other) a path"
  in  string path[2039]
  in  handle endpoint
  fail E_EXISTS, E_READ_ONLY, E_FULL

op pipe 7 "A pipe: what is written to one end is read from the other, in order, up to 64 KiB between"
  out handle read_end
  out handle write_end
  fail E_FULL

op attributes 8 "struct file_attributes of a path; describes a final symbolic link itself"
  in  string path[2039]
  out bytes attributes[128]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK

op change 9 "Set the attributes that `which` selects (enum file_change). A final symbolic link gives E_SYMLINK unless CHANGE_LINK is set"
  in  u32 which
  in  u32 mode
  in  u32 user
  in  u32 group
  in  u64 accessed_ns
  in  u64 modified_ns
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_READ_ONLY

op link 10 "Give the file `from` the additional name `to`"
  in  string from[2039]
  in  string to[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_EXISTS, E_READ_ONLY, E_FULL, E_CROSS_DEVICE, E_NOT_PERMITTED

op symlink 11 "Make a symbolic link. Servers never follow links: they answer E_SYMLINK for one in the directories of any path, and for a final one in `open` and `stat`"
  in  string target[1023]
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_EXISTS, E_READ_ONLY, E_FULL

op readlink 12 "The target of a symbolic link; E_INVALID for any other kind of file"
  in  string path[2039]
  out string target[1023]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK

op space 13 "Capacity of the file system that holds the path"
  in  string path[2039]
  out u64 total_bytes
  out u64 free_bytes
  out u64 total_files
  out u64 free_files
  out bool read_only
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK

op mknod 14 "Make a named pipe (FILE_PIPE) or the name of a Unix socket (FILE_SOCKET). `open` of a socket returns `endpoint`, or E_NO_DEVICE without one"
  in  u32 kind
  in  u32 mode
  in  string path[2039]
  in  optional handle endpoint
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_EXISTS, E_READ_ONLY, E_FULL

op counter 24 "A file whose reads and writes are 64-bit counts (enum counter_type). They never wait, and give E_AGAIN instead"
  in  u32 type
  in  u32 count
  out handle file
  fail E_FULL

op reserve 31 "For the job server: files created below a directory count against `bytes` of reserved memory, until it is removed or `bytes` is 0. Other files must leave what is reserved of `node_bytes`"
  in  u64 bytes
  in  u64 node_bytes
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY

op sponsor 32 "For the job server: a directory's reservation also takes the files of this share (REPLY_SHARE) that have no other space"
  in  u64 share
  in  string path[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY

op usage 33 "For the job server: the memory of the files in a directory's reservation or, without one, below it"
  in  string path[2039]
  out u64 bytes
  fail E_NO_ENTRY, E_NOT_DIRECTORY

op clone 34 "For the job server: copy a file with its mode and owner. The two share their memory until one changes"
  in  string from[2039]
  in  string to[2039]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_INVALID, E_EXISTS, E_READ_ONLY, E_FULL

op view 35 "For the job server: a working directory that combines a task's scratch directory, `path`, with /tmp. user/servers/names/paths/views.c has the rules"
  in  u64 job
  in  bool movable
  in  string path[2039]
  out string directory[63]
  fail E_NO_ENTRY, E_INVALID, E_EXISTS, E_FULL

op leave 36 "For the job server: a task of this job leaves the file to /tmp. `appended`: it began by appending to it"
  in  u64 job
  in  string path[2039]
  out bool appended
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_INVALID

op origin 37 "For the job server: `only_opened`: an open that would have kept its contents has created the file. `left`: a task has left it, or a directory above it"
  in  string path[2039]
  out bool only_opened
  out bool left
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_INVALID
