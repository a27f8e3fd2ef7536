service supervisor 0x0100 level 0 "Starts, watches and restarts servers and drivers; keeps their endpoints by name"

op publish 1 "Offer this process's service under the name its manifest gives; replaces an earlier incarnation's"
  in  string name[31]
  in  handle endpoint
  fail E_ACCESS

op lookup 2 "Endpoint of a service on this node; waits until it is published. E_NOT_FOUND at once if nothing here can offer it"
  in  string name[31]
  out handle endpoint
  fail E_NOT_FOUND, E_ACCESS

op stop 4 "Kill a server (its restart policy then applies)"
  in  string name[31]
  fail E_NOT_FOUND

op state 5 "One word of progress, shown at boot and by status: e.g. 'waiting for address'"
  in  string text[120]

op find 6 "As lookup, but answers at once: E_NOT_FOUND while it is not published"
  in  string name[31]
  out handle endpoint
  fail E_NOT_FOUND, E_ACCESS

op services 7 "Servers, drivers and shells of this node from position on, as struct service_row of abi/process.h"
  in  u32 position
  out u32 next
  out bytes rows[3600]

op find_for 8 "As find, for an endpoint of os_publish_for_users(). It gets the badge of this user id (abi/roles.h)"
  in  string name[31]
  in  u32 user
  out handle endpoint
  fail E_NOT_FOUND, E_ACCESS, E_INVALID

op driver 16 "Name of the index-th driver of a device class, for lookup. The caller's manifest must name the class as a peer"
  in  string device_class[31]
  in  u32 index
  out string name[31]
  fail E_NOT_FOUND, E_ACCESS

op device 17 "The index-th device as struct device_info, and its driver's name (empty: none), enum service_state and progress text"
  in  u32 index
  out u32 state
  out bytes info[256]
  out string driver[31]
  out string progress[120]
  fail E_NOT_FOUND

op lasting_budget 18 "A Budget that outlives the caller's restarts, with the same limit as its own. These four need `lasting` in the manifest"
  out handle budget
  fail E_ACCESS

op keep 19 "Hold two Memories for the caller's successors, in place of those with that key"
  in  u64 key
  in  handle memory
  in  handle notes
  fail E_ACCESS, E_FULL

op kept 20 "The first of the caller's pairs from `position` on"
  in  u32 position
  out u32 next
  out handle memory
  out handle notes
  fail E_ACCESS, E_NOT_FOUND

op forget 21 "Close the pair with that key"
  in  u64 key
  fail E_ACCESS, E_NOT_FOUND

op patience 22 "How much longer a starting driver may need before it publishes, by `patience` in its manifest. 0 if it is not starting, or failed its last start"
  in  string name[31]
  out u32 left_ms
  fail E_ACCESS

op state_at 23 "As state, with the enum log_severity of the line that the log gets"
  in  u32 severity
  in  string text[120]
  fail E_ACCESS, E_INVALID

op demand 24 "For a service with `on-demand` in its manifest: the endpoint for this user id of the instance with this argument. The first call starts it, as MANIFEST-LABEL. There is no endpoint until it has published one"
  in  u32 user
  in  string manifest[31]
  in  string label[31]
  in  string argument[47]
  out optional handle endpoint
  fail E_ACCESS, E_INVALID, E_NO_DEVICE, E_FULL

op watch_ends 25 "For the process server. Signal `bits` whenever a service has ended, once its endpoints are dead and before it starts again"
  in  u64 bits
  in  handle notification
  fail E_ACCESS
