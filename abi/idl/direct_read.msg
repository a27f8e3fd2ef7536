service direct_read 0x4600 level 3 "Reads of a local open file whose bytes the caller copies itself. Optional"

op begin 1 "As file.read, but the `count` bytes from `position` on are at `at` in a Memory that is granted to the caller (REPLY_GRANT). If the copy fails, file.read at `position` has them"
  in  u64 offset
  in  u32 most
  out u64 position
  out u64 at
  out u32 count
  fail E_NOT_SUPPORTED
