service netdev 0x0800 level 1 "A network card: frames through rings in shared Memory"

op attach 1 "One client at a time; a new one replaces it. Memory: struct netdev_shared of abi/netdev.h. Each side signals NETDEV_BIT_* of the other's Notification"
  in  handle memory
  in  handle to_client
  out handle to_driver
  out u64 mac
  out u32 mtu
  fail E_INVALID

op link 2 "Is there a carrier?"
  out u32 up

op probe 8 "The NIC's address and carrier, without attaching to it"
  out u64 mac
  out u32 up

op configure 9 "Prepare the NIC for an MTU and a VLAN id (0: none). Frames then hold up to mtu + 18 bytes, with their 802.1Q tag. granted: mtu, or the NIC's maximum if that is lower"
  in  u32 mtu
  in  u32 vlan
  out u32 granted
  fail E_NO_MEMORY, E_IO

op accept_all 10 "From now on, also receive the frames for other MAC addresses"
  fail E_NOT_SUPPORTED, E_IO

op speed 11 "The speed of the link in Mbit/s, while there is a carrier. 0: unknown"
  out u32 mbps
