service block 0x0700 level 1 "A disk of 512-byte sectors"

op info 1 "Size and identity"
  out u64 sectors
  out u32 read_only
  out string identity[40]
  fail E_IO

op read 2 "Whole sectors into the lent Memory"
  in   u64 sector
  lend out data
  fail E_IO, E_RANGE

op write 3 "Whole sectors from the lent Memory; durable only after a flush"
  in   u64 sector
  lend in data
  fail E_IO, E_RANGE, E_READ_ONLY

op flush 4 "All writes that were asked for before, answered or not, have ended and are durable when this is answered"
  fail E_IO

op commit 5 "A write whose sectors are durable when this is answered; what was written before needs a flush"
  in   u64 sector
  lend in data
  fail E_IO, E_RANGE, E_READ_ONLY

op describe 6 "One of the controller's disks. Requests still count 512-byte sectors and must be aligned to sector_bytes. E_NO_ENTRY: it was removed, and others may follow"
  in  u32 unit
  out u64 sectors
  out u32 sector_bytes
  out u32 read_only
  out string serial[40]
  out string model[40]
  fail E_NOT_FOUND, E_ACCESS, E_NO_ENTRY

op open 7 "An endpoint confined to a range of one disk. It cannot describe or open"
  in  u32 unit
  in  u64 first
  in  u64 sectors
  out handle range
  fail E_NOT_FOUND, E_RANGE, E_ACCESS, E_FULL, E_NO_ENTRY

op transfer 8 "As read or write, for up to 1 MiB at the start of a Memory. After a time-out the driver may still use that Memory"
  in  u64 sector
  in  u32 bytes
  in  u32 writes
  in  handle memory
  fail E_IO, E_RANGE, E_READ_ONLY

op recovery 9 "How much longer than the usual minute this driver may need to end a request, while it recovers its controller"
  out u32 extra_ms

op discard 10 "Up to DISK_DISCARD_BYTES are no longer needed. Until they are written again they may read as anything, even after an error. A flush waits for it as for a write"
  in  u64 sector
  in  u32 bytes
  fail E_IO, E_RANGE, E_READ_ONLY, E_NOT_SUPPORTED

op health_page 11 "DISK_PAGE_BYTES of the disk's own health data, padded with zeros. `page` is an enum disk_page of abi/hardware.h"
  in   u32 page
  lend out data
  fail E_IO, E_NOT_SUPPORTED

op revoke 12 "Every range of this disk that `open` has made fails from now on, and its writes that wait are dropped. A flush of a later range waits for those in flight"
  in  u32 unit
  fail E_NOT_FOUND, E_ACCESS, E_NO_ENTRY

op settled 13 "E_BUSY: the controller still has a write of a revoked range or a removed disk, which may yet reach the medium"
  fail E_BUSY, E_ACCESS
