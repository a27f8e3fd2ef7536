service lease 0x1900 level 8 "A process that holds one cluster lock for a client of the HTTPS API"

op renew 1 "Confirm with a quorum that the lock is still held, and restart its time to live"
  out u64 fence
  out u64 ttl_ms
  fail E_STALE_FENCE, E_NOT_DELIVERED

op release 2 "Release the lock; the process then ends"
  fail E_STALE_FENCE
