service quotas 0x4900 level 3 "The space of accounts in /data, at the file server"

op enforce 1 "On a file that the admin role has opened for an account: limit the writes through this handle like an account's"
