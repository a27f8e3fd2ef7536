service quotas 0x4900 level 3 "The space of accounts in /data, at the file server; rows are in abi/quotas.h"

op enforce 1 "On a file that the admin role has opened for an account or the user role: limit the writes through this handle like theirs"

op usage 2 "struct quota_usage rows of the owners from `first` on, in order; `next` is 0 after the last. From GROUP_ID_FIRST on, the rows are those of groups. E_AGAIN: the stores are still counting"
  in  u32 first
  out u32 next
  out bytes rows[3840]
  fail E_IO, E_AGAIN

op get 3 "The limits that hold for an account or a group; for QUOTA_ALL_ACCOUNTS, the defaults"
  in  u32 user
  out u64 bytes
  out u64 files
  fail E_IO

op set 4 "Set one limit (`resource`: enum quota_resource). `authority` is the caller's handle to the cluster service, and needs the class admin. E_NOT_SUPPORTED: format level 6 is not finalized"
  in  u32 user
  in  u32 resource
  in  u64 limit
  in  handle authority
  fail E_IO, E_NO_RIGHT, E_INVALID, E_FULL, E_NOT_SUPPORTED

op refused 20 "As scratch.refused, for /data. It needs the admin role"
  in  u64 share
  out u32 shortage
  fail E_NO_RIGHT
