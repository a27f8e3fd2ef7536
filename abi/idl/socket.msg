service socket 0x0a00 level 2 "One socket. Addresses and ports in host byte order. It also answers file.read, file.write, read_bulk, write_bulk, poll and stat"

op bind 1 "Local address"
  in  u32 ipv4
  in  u32 port
  fail E_ADDR_IN_USE, E_INVALID

op listen 2 "Accept connections"
  in  u32 backlog
  fail E_INVALID

op accept 3 "Next connection; waits"
  out handle connection
  out u32 ipv4
  out u32 port
  fail E_INVALID

op connect 4 "TCP: waits for the handshake. UDP: sets the default destination"
  in  u32 ipv4
  in  u32 port
  fail E_CONN_REFUSED, E_UNREACHABLE, E_TIMED_OUT, E_INVALID

op send_to 5 "One UDP datagram"
  in  u32 ipv4
  in  u32 port
  in  bytes data[1472]
  fail E_NOT_CONNECTED, E_UNREACHABLE, E_FULL

op receive_from 6 "One UDP datagram; waits"
  out u32 ipv4
  out u32 port
  out bytes data[1472]
  fail E_INVALID

op shutdown 7 "how: 0 reading, 1 writing, 2 both"
  in  u32 how
  fail E_NOT_CONNECTED

op names 8 "Own and the other side's address"
  out u32 local_ipv4
  out u32 local_port
  out u32 peer_ipv4
  out u32 peer_port
  fail E_NOT_CONNECTED

op option 9 "1: no delay, 2: keep alive, 3: reuse address, 4: broadcast"
  in  u32 which
  in  u32 value
  fail E_NOT_SUPPORTED

op bind_to 10 "Set the local address. From here on an address is a struct socket_address, or empty for none"
  in  bytes address[120]
  fail E_ADDR_IN_USE, E_INVALID, E_NOT_FOUND, E_RANGE

op connect_to 11 "Connect, or set the default destination of datagrams"
  in  u32 flags
  in  bytes address[120]
  fail E_CONN_REFUSED, E_UNREACHABLE, E_TIMED_OUT, E_CONFLICT, E_BUSY, E_EXISTS, E_AGAIN, E_WRONG_TYPE, E_RANGE

op accept_from 12 "Take the next connection"
  in  u32 flags
  out handle connection
  out bytes address[120]
  fail E_INVALID, E_AGAIN

op send 13 "Send one message, or as much of a stream as fits. `parcel` is from attach, or 0"
  in  u32 flags
  in  u32 parcel
  in  bytes address[120]
  in  bytes data[3900]
  out u32 sent
  fail E_AGAIN, E_PIPE, E_TOO_LONG, E_NOT_CONNECTED, E_NO_ENTRY, E_FULL

op send_bulk 14 "As send, from the lent Memory"
  in  u32 flags
  in  u32 parcel
  in  bytes address[120]
  lend in data
  out u32 sent
  fail E_AGAIN, E_PIPE, E_TOO_LONG, E_NOT_CONNECTED, E_NO_ENTRY, E_FULL

op receive 15 "Receive up to `count` bytes. `whole` is the length before truncation; `parcel` is for detach, or 0"
  in  u32 flags
  in  u32 count
  out u32 whole
  out u32 parcel
  out bytes address[120]
  out bytes data[3900]
  fail E_AGAIN, E_NOT_CONNECTED, E_CONN_RESET, E_TOO_LONG

op receive_bulk 16 "As receive, into the lent Memory"
  in  u32 flags
  lend out data
  out u32 whole
  out u32 parcel
  out bytes address[120]
  fail E_AGAIN, E_NOT_CONNECTED, E_CONN_RESET

op address_of 17 "The local or the peer's address"
  in  bool peer
  out bytes address[120]
  fail E_NOT_CONNECTED

op set 18 "Change an enum socket_setting"
  in  u32 which
  in  u32 value
  fail E_NOT_SUPPORTED, E_INVALID

op get 19 "Read an enum socket_setting"
  in  u32 which
  out u32 value
  fail E_NOT_SUPPORTED

op reference 20 "For an unbound Unix socket: an endpoint to store under its path. It answers only token"
  out handle reference
  fail E_INVALID

op token 21 "On a reference: the secret that names the socket as a destination"
  out u64 token
  fail E_CONN_REFUSED

op attach 22 "Add a descriptor to a parcel (0: a new one) for a later send on this Unix socket"
  in  u32 parcel
  in  u64 properties
  in  handle file
  out u32 number
  fail E_INVALID, E_FULL

op detach 23 "Take the next descriptor out of a parcel"
  in  u32 parcel
  out u64 properties
  out handle file
  fail E_NOT_FOUND

op take_report 24 "The oldest struct socket_report of a socket with SOCKET_REPORT_ERRORS"
  out bytes report[768]
  fail E_AGAIN

op tcp_status 25 "A struct socket_tcp_status"
  out bytes status[128]
  fail E_NOT_SUPPORTED

op introduce 50 "Of a Unix socket, before connect or listen, or of one of a pair: who uses it. The server adds the owner that it has checked"
  in  u32 pid
  in  u32 user
  in  u32 group
  fail E_NOT_SUPPORTED

op peer 51 "Who is at the other end of a Unix socket. `user` and `group` are `owner`, unless that is the admin role or this socket's owner. Nobody has checked `pid`"
  out u32 pid
  out u32 user
  out u32 group
  out u32 owner
  fail E_NOT_CONNECTED

op send_signed 52 "As send_bulk on a Unix socket, with credentials. `proof` is the caller's own handle to this server, which proves its owner"
  in  u32 flags
  in  u32 parcel
  in  u32 count
  in  u32 pid
  in  u32 user
  in  u32 group
  in  handle proof
  in  bytes address[120]
  lend in data
  out u32 sent
  fail E_AGAIN, E_PIPE, E_TOO_LONG, E_NOT_CONNECTED, E_NO_ENTRY, E_FULL, E_NOT_PERMITTED

op receive_signed 53 "As receive_bulk, with a struct socket_sender. With SOCKET_PARTIAL, data of another sender than `earlier` gives E_SOCKET_SIGNED"
  in  u32 flags
  in  u32 count
  in  bytes earlier[16]
  lend out data
  out u32 whole
  out u32 parcel
  out bytes address[120]
  out bytes sender[16]
  fail E_AGAIN, E_NOT_CONNECTED, E_CONN_RESET, E_NO_SESSION
