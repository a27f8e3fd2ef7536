service cluster 0x0b00 level 0 "The kernel's cluster service: the replicated tables, locks, and links to the other nodes. The receiver is the kernel"

op status 1 "State of this node and of the cluster, as struct cluster_status of abi/cluster.h"
  out bytes status[1024]

op nodes 2 "struct cluster_node rows from position on; served here, with how old they are. Of the nodes above NODES_MAX it shows only this one"
  in  u32 position
  out u32 next
  out bytes rows[3900]

op get 3 "A key's value; linearizable"
  in  string key[255]
  out u64 revision
  out bytes value[3800]
  fail E_NOT_FOUND, E_NO_RIGHT

op get_local 79 "A key's value in this node's copy of the tables. It needs no quorum and can be out of date"
  in  string key[255]
  out u64 revision
  out bytes value[3800]
  fail E_NOT_FOUND, E_NOT_DELIVERED, E_NO_RIGHT

op put 4 "Set a key. if_revision: all ones any, 0 only if absent, else only at that revision"
  in  u64 if_revision
  in  string key[255]
  in  bytes value[3800]
  out u64 revision
  fail E_CONFLICT, E_FULL, E_NO_RIGHT

op del 5 "Remove a key"
  in  u64 if_revision
  in  string key[255]
  out u64 revision
  fail E_NOT_FOUND, E_CONFLICT, E_NO_RIGHT

op list 6 "Keys with a prefix, after `after`: each u64 revision, u32 value length, u32 key length, key padded to 8"
  in  string prefix[255]
  in  string after[255]
  out bytes keys[3800]
  fail E_NO_RIGHT

op lock 7 "Acquire a lock for the calling process; waits in line. mode: enum cluster_lock_mode. permits: of a semaphore or barrier, the same for all, else 0. If its holder dies, the lock is not granted for delay_ms of cluster time. under: fence of the lock that the caller runs under, if somebody who holds one waits for it to end; else 0. value: what a candidate publishes. The handle is the lock: closing it, or the death of the process that called, releases"
  in  u32 mode
  in  u32 try_only
  in  u32 permits
  in  u64 delay_ms
  in  u64 under
  in  string name[255]
  in  bytes value[255]
  out u64 fence
  out handle held
  fail E_BUSY, E_FULL, E_RANGE, E_WRONG_TYPE, E_CONFLICT, E_NO_SESSION, E_NO_RIGHT

op unlock 8 "Release by fence what this process holds (with the class admin: what anybody does); answered when committed"
  in  u64 fence
  in  string name[255]
  fail E_NOT_FOUND, E_STALE_FENCE, E_NO_RIGHT

op lock_list 9 "struct cluster_lock rows, by name, of those after `after`. last: name of the last row, to go on from; a lock that stays is never left out"
  in  string after[255]
  out string last[255]
  out bytes rows[3800]

op name_register 10 "Offer an endpoint to the whole cluster under a name; gone when the process, its node or the endpoint ends"
  in  string name[255]
  in  handle endpoint
  fail E_EXISTS, E_FULL, E_NO_RIGHT

op name_lookup 11 "The endpoint behind a cluster-wide name"
  in  string name[255]
  out handle endpoint
  fail E_NOT_FOUND, E_NOT_DELIVERED

op node_service 12 "A well-known endpoint of a node (\"process\", \"names\", \"node\"), without asking the quorum. Node 0 is this one. Names that begin with serve- need the class serve"
  in  u32 node
  in  string name[31]
  out handle endpoint
  fail E_NOT_FOUND, E_NOT_DELIVERED, E_GONE

op node_offer 13 "Offer an endpoint of this node for node_service"
  in  string name[31]
  in  handle endpoint
  fail E_NO_RIGHT

op raft 19 "Text for people: role, term, log, peers, what is durable"
  out bytes text[3800]

op append 20 "Append to a value under a client session of this process: applied at most once however often it is sent. sequence rises by one"
  in  u64 session
  in  u64 sequence
  in  string key[255]
  in  bytes data[1024]
  out u64 revision
  fail E_NO_SESSION, E_FULL, E_NO_RIGHT

op session_open 21 "A client session of this process, leased with its node"
  out u64 session
  fail E_FULL

op wait_state 22 "Until the node's state is at least `state` (enum cluster_state), or the deadline"
  in  u32 state
  out u32 now

op put_owned 40 "Set a key that ends with a session (0: that stays). sequential 1: the name gets a number behind it, 12 digits, that was never given before and rises"
  in  u64 session
  in  u32 sequential
  in  string key[255]
  in  bytes value[3800]
  out u64 revision
  out u64 number
  fail E_NO_SESSION, E_EXISTS, E_TOO_LONG, E_FULL, E_NO_RIGHT

op session_close 41 "End a session of this node, and the keys that end with it"
  in  u64 session
  fail E_NO_SESSION

op txn 42 "Compare, then do one of two lists of changes at once; steps as in abi/transaction.h. held: whether all comparisons did"
  in  bytes steps[3800]
  out u64 revision
  out u32 held
  fail E_BAD_MESSAGE, E_INVALID, E_NO_SESSION, E_FULL, E_NO_RIGHT

op watch_next 43 "The changes of keys (watched 1) or elections (2) with a prefix at or after a position, as struct cluster_change; waits for one. Revision 0 asks for the present position alone. oldest: not 0 if what was asked for is no longer known, but all from that revision on is"
  in  u32 watched
  in  u64 revision
  in  u32 part
  in  string prefix[255]
  out u64 next_revision
  out u32 next_part
  out u64 oldest
  out bytes changes[3900]
  fail E_NO_RIGHT

op elected_set 44 "The holder of an election publishes another value"
  in  u64 fence
  in  string name[255]
  in  bytes value[255]
  fail E_NOT_FOUND, E_STALE_FENCE, E_WRONG_TYPE

op elected 45 "Who holds an election, and what it publishes. revision: watching from it on misses nothing"
  in  string name[255]
  out u64 fence
  out u64 process_id
  out u64 revision
  out bytes value[255]
  fail E_NOT_FOUND, E_WRONG_TYPE, E_NO_RIGHT

op request_list 46 "struct cluster_lock_request rows: who holds and who waits for which lock, above a ticket, as many as the lent Memory has room for. Answers with the same revision are parts of one state"
  in  u64 after
  lend out rows
  out u32 count
  out u64 revision

op guard 47 "Binds an endpoint of the caller's own (its handle may receive) to a lock: from now on it gets only calls made under the lock, and none whose fence a later grant has made void. Ask again after a restart: what was granted meanwhile is read anew"
  in  string name[255]
  in  handle endpoint
  fail E_BUSY, E_FULL, E_NO_RIGHT

op recover 80 "A recovery by hand. act 0: may a new epoch begin from this node's log, and what could be lost; 1: begin it. 2 and 3: the same for giving up this node's log, after which its machine restarts; 4 and 5: for going on with a log disk that was moved here from another machine. Acts 1, 3 and 5 want the cluster's name, as consent. refused: it may not be, text says why"
  in  u32 act
  in  string cluster[31]
  out u32 refused
  out bytes text[3800]
  fail E_INVALID, E_NOT_DELIVERED, E_NO_RIGHT

op key 81 "The cluster's key: enum cluster_key_act of abi/cluster.h. refused: it may not be, or not here; text says why, or how it stands"
  in  u32 act
  in  bytes secret[32]
  out u32 refused
  out bytes text[2000]
  fail E_INVALID, E_NOT_DELIVERED, E_NO_RIGHT, E_BUSY, E_CONFLICT, E_FULL

op permissions 64 "What this handle permits: enum cluster_class of abi/cluster.h, and what keys, locks and names must begin with"
  out u32 classes
  out string prefix[63]

op narrow 65 "A handle to this service that permits fewer classes, under a longer prefix: never more than the handle it is asked of. It lives on the caller's Budget until its last handle goes"
  in  u32 classes
  in  string prefix[63]
  out handle narrowed
  fail E_NO_RIGHT, E_INVALID, E_NO_MEMORY

op members 23 "Change what a node is in the cluster: enum cluster_members of abi/cluster.h. Answered when it is applied, or refused. result: 0, or the error that the words explain"
  in  u32 action
  in  u32 node
  out u32 result
  out string words[159]
  fail E_NOT_DELIVERED, E_FULL, E_NO_RIGHT, E_INVALID

op jobs_server 100 "The job server (abi/idl/jobs.msg) of a node; 0: of this one. The server checks its callers' permissions"
  in  u32 node
  out handle endpoint
  fail E_NOT_FOUND, E_NOT_DELIVERED, E_GONE

op permissions_of 101 "What a client's handle to this service permits. Any other handle permits nothing"
  in  handle authority
  out u32 classes
  out string prefix[63]

op records 102 "Keys with a prefix, after `after`, with their values: each u16 key length, u16 value length, key, value. A value that is too long for an answer comes back empty"
  in  string prefix[255]
  in  string after[255]
  out bytes rows[3900]
  fail E_NO_RIGHT

op old_job_next 105 "For the job server: the first job above `after` that still has waiting instances in the job table of releases 0.1 and 0.2, with their number and its submitter's permissions"
  in  u64 after
  out u64 job
  out u32 waiting
  out u32 classes
  out string prefix[63]
  out string command[1023]
  fail E_NOT_FOUND, E_NO_RIGHT

op old_job_end 106 "For the job server: end the waiting instances of such a job"
  in  u64 job
  fail E_NOT_FOUND, E_NO_RIGHT

op versions 110 "struct cluster_version rows of abi/version.h, and the cluster's committed format level; served here. It shows no node above NODES_MAX"
  out u32 level
  out bytes rows[2048]
  fail E_NOT_DELIVERED

op finalize 111 "Ask the leader to raise the format level to this image's. Repeat it until `versions` shows the level. E_BUSY: a node is down or older"
  fail E_BUSY, E_NOT_DELIVERED, E_NO_RIGHT

op reboot 112 "Reboot a node in three seconds"
  in  u32 node
  fail E_NOT_SUPPORTED, E_NOT_DELIVERED, E_NO_RIGHT

op backup_begin 113 "Take a snapshot that holds every committed write (local: every write applied here, without a quorum)"
  in  bool local
  out u64 revision
  out u64 size
  fail E_FULL, E_NOT_DELIVERED, E_NO_RIGHT

op backup_read 114 "Read a part of that snapshot. E_COMPACTED: another backup began, or nothing was read for a minute"
  in  u64 revision
  in  u64 offset
  lend out data
  out u32 count
  fail E_COMPACTED, E_RANGE, E_NO_RIGHT

op raise_counters 115 "For restores: later fences, sequence numbers and job numbers are above these"
  in  u64 fence
  in  u64 sequence
  in  u64 job
  fail E_RANGE, E_NOT_SUPPORTED, E_NO_RIGHT

op put_large 116 "As put and put_owned, for a value of up to 65,536 bytes. E_NOT_SUPPORTED: format level 3 is not finalized"
  in  u64 if_revision
  in  u64 session
  in  u32 sequential
  in  string key[255]
  lend in value
  out u64 revision
  out u64 number
  fail E_CONFLICT, E_NO_SESSION, E_EXISTS, E_TOO_LONG, E_FULL, E_NOT_SUPPORTED, E_NO_RIGHT

op get_large 117 "As get, for a value of any size"
  in  string key[255]
  lend out value
  out u64 revision
  out u32 size
  fail E_NOT_FOUND, E_TOO_LONG, E_NO_RIGHT

op power 120 "Ask a node (0: this one) to stop its work and then reboot or power off: enum cluster_power"
  in  u32 node
  in  u32 how
  fail E_INVALID, E_NOT_SUPPORTED, E_NOT_DELIVERED, E_NO_RIGHT

op power_next 121 "For the node server: waits until `power` names this node. The kernel ends the node itself 90 s after that, or after its last answer to this"
  out u32 how

op rename 122 "Give a node another name. E_EXISTS: a member has it. E_NOT_SUPPORTED: format level 4 is not finalized"
  in  u32 node
  in  string name[31]
  fail E_NOT_FOUND, E_EXISTS, E_INVALID, E_NOT_SUPPORTED, E_NOT_DELIVERED, E_NO_RIGHT

op advise 123 "For the node server: give advice on the last question about the voters (empty: none), and wait for the next. Both records are private to an image: lib/node/include/node/advice.h"
  in  bytes advice[1024]
  lend out question
  fail E_INVALID, E_NO_RIGHT

op derive_key 90 "A key for one service, derived from the cluster key with this id (0: the one in use). E_NOT_FOUND once that key is dropped"
  in  u64 key_id
  in  string purpose[31]
  out u64 used_id
  out bytes secret[32]
  fail E_NOT_FOUND, E_NO_RIGHT

op lock_limit 124 "How many lock requests one process may have, by this node's copy of the tables. A server that locks for its clients divides them"
  out u64 requests
  fail E_NOT_DELIVERED, E_NO_RIGHT

op refused_share 125 "The resource of which the caller's account had its share when this process's last change was refused. E_NOT_FOUND: no share refused it"
  out string resource[47]
  fail E_NOT_FOUND, E_NO_RIGHT

op all_nodes 126 "As nodes, for every node. The rows begin at the number `position`, and `next` continues them. No rows: there are no more"
  in  u32 position
  out u32 next
  out bytes rows[3900]

op all_versions 127 "As versions, for every node, in pages as those of all_nodes"
  in  u32 position
  out u32 next
  out u32 level
  out bytes rows[3900]
  fail E_NOT_DELIVERED

op disk_keys 128 "struct disk_keys of abi/encryption.h. Unless on_disks is 0, this node counts as having a new cluster key only once on_disks is that key's id"
  in  u64 on_disks
  out bytes keys[160]
  fail E_NOT_DELIVERED, E_NO_RIGHT
