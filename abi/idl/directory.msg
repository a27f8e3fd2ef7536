service directory 0x4400 level 3 "Paths relative to an open directory. The call goes to the endpoint that takes names.msg, and has that endpoint's rights. An absolute path ignores its directory. E_SYMLINK: the path leaves what this server can resolve, or the directory is not its own; nothing was done, and `advance` tells how to continue. From a directory whose handle lacks RIGHT_DUP, no link and no `..` is followed"

op open_at 1 "As names.open. `follow` applies to a final symbolic link"
  in  u32 flags
  in  u32 mode
  in  bool follow
  in  string path[2039]
  in  handle directory
  out handle file
  out u32 kind
  out u64 bytes
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_IS_DIRECTORY, E_EXISTS, E_READ_ONLY, E_FULL

op reopen 30 "Open the regular file behind `opened` anew, even if it has no name. Its mode must allow that to the caller"
  in  u32 flags
  in  handle opened
  out handle file
  out u32 kind
  out u64 bytes
  fail E_SYMLINK, E_NOT_SUPPORTED, E_NOT_DIRECTORY, E_READ_ONLY, E_FULL

op attributes_at 2 "struct file_attributes of a path"
  in  bool follow
  in  string path[2039]
  in  handle directory
  out bytes attributes[128]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK

op make_at 3 "Make a directory, a symbolic link to `target`, a named pipe, or the name of the socket `endpoint`"
  in  u32 kind
  in  u32 mode
  in  string target[1023]
  in  string path[2039]
  in  handle directory
  in  optional handle endpoint
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_EXISTS, E_READ_ONLY, E_FULL, E_NOT_SUPPORTED

op remove_at 4 "Remove a name: that of an empty directory, or any other"
  in  bool is_directory
  in  string path[2039]
  in  handle directory
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_IS_DIRECTORY, E_NOT_EMPTY, E_READ_ONLY, E_BUSY

op rename_at 5 "Rename within one file system; `flags` are enum rename_flags"
  in  u32 flags
  in  string from[2039]
  in  string to[2039]
  in  handle from_directory
  in  handle to_directory
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_IS_DIRECTORY, E_NOT_EMPTY, E_EXISTS, E_READ_ONLY, E_BUSY

op link_at 6 "Give the file `from` the additional name `to`"
  in  bool follow
  in  string from[2039]
  in  string to[2039]
  in  handle from_directory
  in  handle to_directory
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_EXISTS, E_READ_ONLY, E_FULL, E_CROSS_DEVICE, E_NOT_PERMITTED

op change_at 7 "As names.change. A final symbolic link is followed unless CHANGE_LINK is set"
  in  u32 which
  in  u32 mode
  in  u32 user
  in  u32 group
  in  u64 accessed_ns
  in  u64 modified_ns
  in  string path[2039]
  in  handle directory
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_READ_ONLY, E_NOT_PERMITTED

op readlink_at 8 "The target of a symbolic link; E_INVALID for any other kind of file"
  in  string path[2039]
  in  handle directory
  out string target[1023]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK

op xattr_at 20 "As file.xattr, for the actions that change nothing"
  in  u32 action
  in  bool follow
  in  bytes argument[256]
  in  string path[2039]
  in  handle directory
  out bytes answer[4000]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_NOT_FOUND, E_NOT_SUPPORTED

op link_file 21 "Give an open file the additional name `path`"
  in  string path[2039]
  in  handle file
  in  handle directory
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_EXISTS, E_READ_ONLY, E_FULL, E_CROSS_DEVICE, E_NOT_PERMITTED

op advance 9 "Walk as far as the first link, mount or last name; `stop` is an enum path_stop. The path continues at `reached`, or else where it began, with `head` and then what follows its first `consumed` bytes. A `..` does not leave `top`"
  in  bool follow
  in  string path[1023]
  in  handle directory
  in  optional handle top
  out u32 stop
  out u32 consumed
  out string head[2039]
  out optional handle reached
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_FULL
