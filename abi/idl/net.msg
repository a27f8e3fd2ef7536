service net 0x0900 level 2 "TCP, UDP and Unix sockets for programs. A socket is an endpoint of the socket service"

op socket 1 "kind: 1 TCP, 2 UDP"
  in  u32 kind
  out handle socket
  fail E_FULL, E_NOT_SUPPORTED

op status 2 "Own address, and text for people"
  out u32 ipv4
  out u32 netmask
  out u32 gateway
  out u64 mac
  out string text[400]

op ping 3 "ICMP echo; waits for the answer up to timeout_ms"
  in  u32 ipv4
  in  u32 bytes
  in  u32 timeout_ms
  out u64 round_trip_ns
  fail E_UNREACHABLE, E_TIMED_OUT

op resolve 4 "A name to an address (node names of the cluster, dotted quads, DNS where there is a server). E_TIMED_OUT: no DNS server answered. E_AGAIN: they failed"
  in  string name[255]
  out u32 ipv4
  fail E_NOT_FOUND, E_TIMED_OUT, E_AGAIN, E_FULL

op open 5 "Create a socket of a family and type of abi/socket.h"
  in  u32 family
  in  u32 type
  out handle socket
  fail E_FULL, E_NOT_SUPPORTED

op pair 6 "Create two connected Unix sockets"
  in  u32 type
  out handle first
  out handle second
  fail E_FULL, E_NOT_SUPPORTED

op ipv6_addresses 7 "The usable IPv6 addresses of the NIC, 16 bytes each"
  out bytes addresses[64]

op resolve_ipv6 8 "Look up an AAAA record"
  in  string name[255]
  out bytes address[16]
  fail E_NOT_FOUND, E_TIMED_OUT, E_AGAIN, E_FULL

op interface 20 "The NIC's MTU and VLAN id (0: none), and the IPv4 addresses of the DNS servers, 4 bytes each"
  out u32 mtu
  out u32 vlan
  out bytes dns[12]

op search 21 "The domains in which a host name without a dot is looked up, separated by blanks"
  out string domains[255]

op time 30 "The last answer of the NTP server: the time was `time_ns` when the monotonic clock read `at_ns`. E_AGAIN: none has answered; E_NOT_FOUND: there is no server"
  out u64 time_ns
  out u64 at_ns
  out u32 server
  fail E_AGAIN, E_NOT_FOUND

op traffic 40 "What has passed between this server and the NIC since the server started"
  out u64 received_frames
  out u64 sent_frames
  out u64 received_bytes
  out u64 sent_bytes

op bond 41 "The value of the setting `bond`, and a struct bond_link of abi/bond_link.h for each link"
  out string mode[15]
  out bytes links[1152]
  fail E_NOT_FOUND

op cluster_address 50 "The configured address of the cluster, whichever node holds it"
  out u32 ipv4
  fail E_NOT_FOUND

op hold_cluster_address 51 "For the admin role: answer for the cluster address under this lock, from about a second after this call. The server closes the handle when it drops the address"
  in  handle lock
  fail E_NOT_FOUND, E_ACCESS, E_UNREACHABLE

op renew_cluster_address 52 "For the admin role: go on answering for less than a second. answers: it does now. rival: the MAC address of a host that keeps claiming the address, or 0. E_STALE_FENCE: the address was dropped"
  out bool answers
  out u64 rival
  fail E_ACCESS, E_STALE_FENCE

op drop_cluster_address 53 "For the admin role: reset the connections to the cluster address, and close the lock's handle"
  fail E_ACCESS

op join 60 "For the admin role: the task is a member of a job, until `membership` is closed or the task joins again. `identity` is a struct member_identity. `nodes` has the IPv4 address of each member's node, in network byte order"
  in  u64 task
  in  bytes secret[16]
  in  bytes nodes[256]
  in  bytes identity[2592]
  out handle membership
  fail E_ACCESS, E_INVALID, E_FULL

op reconnect 61 "On a membership, once all members are restored: their streams connect again, in the background"
  fail E_NOT_FOUND

op member 62 "The struct member_identity of the caller. The admin role may name a task instead of 0"
  in  u64 task
  out bytes identity[2592]
  fail E_NOT_FOUND, E_ACCESS
