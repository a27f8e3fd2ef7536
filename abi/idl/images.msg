service images 0x2800 level 5 "Container images on this node. A root is an image with a private writable layer; its endpoint also serves `names`"

op mount 1 "A new root, of the image with this hash. It ends with its last handle and open file. `names` is the caller's handle to this node's name space, whose role the layer gets"
  in  string hash[64]
  in  handle names
  out handle root
  fail E_NO_ENTRY, E_ACCESS, E_NOT_PERMITTED, E_CORRUPT, E_BAD_IMAGE, E_NOT_SUPPORTED, E_IO, E_FULL, E_NO_MEMORY

op identity 2 "On a root: the hash of its image"
  out string hash[64]

op config 3 "On a root: the image's configuration from `offset` on (images/file.h); no bytes is the end"
  in  u32 offset
  out bytes text[3900]

op locate 4 "On a root, after `names.open` gave E_NODE_BOUND: the path in this node's name space at which a named pipe opens"
  in  string path[1023]
  out string stored[63]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK

op make_store 5 "Create the store in /data of the account that `names` stands for, as in `mount`"
  in  handle names
  fail E_ACCESS, E_NOT_PERMITTED, E_IO, E_FULL

op begin_build 6 "On a new root: its files get nominal owners, and it shows the image's own users and groups"
  fail E_INVALID, E_IO, E_NO_MEMORY

op end_build 7 "After `begin_build`: forget the mount points, the furnished files and the changes in /tmp"
  fail E_INVALID, E_IO, E_NO_MEMORY

op make_group_store 8 "As `make_store`, for a group of that account"
  in  u32 group
  in  handle names
  fail E_ACCESS, E_NOT_PERMITTED, E_IO, E_FULL

op name 10 "On a root: the path of the file that it stores at `stored` in the node's name space"
  in  string stored[63]
  out string path[1023]
  fail E_NO_ENTRY

op mount_point 20 "On a root: set whether libc's mount table has another file system at this path"
  in  bool is_set
  in  string path[1023]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_INVALID

op environment 40 "As `mount`, but the root has the layer that all logins of this user share on the node, and that outlives them. `notices` are enum image_notice; each goes to the first caller that `reports`"
  in  bool reports
  in  string hash[64]
  in  handle names
  out u32 notices
  out handle root
  fail E_NO_ENTRY, E_ACCESS, E_NOT_PERMITTED, E_CORRUPT, E_BAD_IMAGE, E_NOT_SUPPORTED, E_IO, E_FULL, E_NO_MEMORY

op find_temporary 41 "Compare what the environment of the user of `names` has at this path below /tmp with the node's file. An empty path is /tmp itself. `state` is an enum image_temporary"
  in  string path[1023]
  in  handle names
  out u32 state
  fail E_ACCESS

op reset 42 "Discard an environment once its programs have ended; the next login gets a new one. `user` 0 is that of `names`, and another needs the admin role"
  in  u32 user
  in  handle names
  fail E_ACCESS

op update_temporary 43 "SFTP has changed the node's file at this path below /tmp. `copies`: it replaces the environment's. Otherwise SFTP has made the same change to both"
  in  bool copies
  in  string path[1023]
  in  handle names
  fail E_ACCESS, E_INVALID, E_TOO_LONG, E_FULL, E_NO_MEMORY

op generated 44 "On an environment's root: succeeds unless the user has written this file. `marks`: its present contents are the system's, and need not outlast the image"
  in  bool marks
  in  string path[1023]
  fail E_EXISTS, E_NOT_DIRECTORY, E_SYMLINK

op visit 45 "A root of the layer that has `file`, which is a root or an open file of this server. The user of `names` must be the layer's, or an admin"
  in  handle file
  in  handle names
  out handle root
  fail E_ACCESS, E_FULL, E_NO_MEMORY

op known_paths 46 "On a root: a standing grant for its image's cache, with the layer's struct known_changes (abi/known_paths.h). The table at `table_at` is always empty. Optional"
  out u64 table_at
  out u64 buckets
  out u64 inode_base
  out u32 user
  out bytes changes[512]
  fail E_NOT_SUPPORTED

op open_known 47 "On a root: open for reading the image's regular file `inode`, which was known at `path`. It may have been moved or removed since"
  in  u32 inode
  in  string path[240]
  out handle file
  fail E_INVALID, E_FULL, E_NO_MEMORY

op look_up 48 "On a root: as names.attributes, but the answer is a struct known_path, which the user's table gets too. One without marks depends on the layer, and has only attributes"
  in  string path[240]
  out bytes entry[256]
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_INVALID

op stand 49 "On a root: as direct_read.stand, for an open file of its layer. The grant covers the whole image, so the file alone cannot ask for it"
  in  handle file
  out u64 at
  out u64 end
  out u64 bytes
  out u64 position
  fail E_NOT_SUPPORTED

op table 60 "On a root: as known_paths, and also a timed grant for the user's table of lookups in the image (abi/lookups.h). Optional"
  out u64 ticket
  out u64 buckets
  out u64 inode_base
  out bytes changes[512]
  fail E_NOT_SUPPORTED

op written 70 "On a root: the next file after `after` that programs have written in `directory` or in a declared volume. An empty `directory` is the image's own; `has_directory`: there is one. An empty `path` is the end, and its part below the directory begins at `start`"
  in  bool with_directories
  in  string directory[1023]
  in  string after[1023]
  out bool has_directory
  out bool is_in_volume
  out u32 start
  out string path[1023]
  fail E_NO_ENTRY, E_TOO_LONG, E_IO, E_FULL, E_NO_MEMORY
