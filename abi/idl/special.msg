service special 0x5500 level 2 "Named pipes and sockets whose names are in /data, in an NFS mount or in an image. The node's name space has the pipe or the socket, behind a file that is its proxy. The level lets the server of /data call the name space"

op find_at 1 "On the server of a path, as in directory.msg, after an open has given E_NODE_BOUND: the proxy of a named pipe. Any other file gives that error again"
  in  bool follow
  in  string path[2039]
  in  handle directory
  out handle proxy
  fail E_NO_ENTRY, E_NOT_DIRECTORY, E_SYMLINK, E_NODE_BOUND, E_FULL

op open 2 "On a proxy: as names.open, with the permissions of the user who has got the proxy"
  in  u32 flags
  out handle file
  out u32 kind
  out u64 bytes
  fail E_NO_DEVICE, E_FULL

op proxy 3 "On the name space, for the admin role: a user's handle to the proxy of the file in /data that has these struct file_attributes. `endpoint` binds a socket"
  in  u32 user
  in  bytes attributes[128]
  in  optional handle endpoint
  out handle proxy
  fail E_FULL

op granted_proxy 4 "As `proxy`, for a file system whose own server decides the permissions. `granted` has OPEN_READ and OPEN_WRITE as that server allows them to the user. `identity` tells apart the files that have had one inode number"
  in  u32 user
  in  u32 granted
  in  u64 identity
  in  bytes attributes[128]
  in  optional handle endpoint
  out handle proxy
  fail E_FULL
