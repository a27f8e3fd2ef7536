service net_mounts 0x7400 level 3 "The NFS mounts under /net. Each has a client process on each node that uses it. `state` goes to a client, and the others to the name space"

op attach 1 "The caller's own endpoint of the client of a mount, which takes names.msg and directory.msg. `wanted_number` counts if `wanted_name` is empty. The first call starts the client, and there is no endpoint while it starts. E_NOT_FOUND: the cluster has no mounts"
  in  u32 wanted_number
  in  string wanted_name[31]
  out u32 number
  out string name[31]
  out optional handle endpoint
  fail E_NO_ENTRY, E_NOT_FOUND, E_NO_DEVICE, E_FULL

op state 2 "The enum net_mount_state and its reason. With `probe` the client asks the NFS server first, for 10 s at most. If the mount is up, the reason is empty, or tells after a probe why locks do not work"
  in  bool probe
  out u32 state
  out string reason[255]

op identify 3 "The mount whose client serves this handle, and its enum net_mount_flags"
  in  handle file
  out u32 number
  out u32 flags
  out string name[31]
  fail E_NOT_FOUND

op table 4 "This node's copy of the mount records, in their stored format"
  out bytes text[3800]

op release_lock 5 "For the admin role. The client releases the NLM locks of this owner on the file with this NFS handle, if an earlier client on its node has left them. It calls the server as `user`. E_BUSY: a program holds them. E_NOT_FOUND: the owner is not of this client"
  in  u32 owner
  in  u32 user
  in  bytes file[64]
  fail E_ACCESS, E_BUSY, E_NOT_FOUND

op started 6 "The mounts whose clients this node has started, with one bit for each number"
  out u32 numbers

op site_path 7 "Where the mount also appears. It is empty if there is no such mount, or if the mount has no site path"
  in  string name[31]
  out string path[127]
