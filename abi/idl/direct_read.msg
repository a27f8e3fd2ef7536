service direct_read 0x4600 level 3 "Reads of a local open file whose bytes the caller copies itself. Optional"

op begin 1 "As file.read, but the `count` bytes from `position` on are at `at` in a Memory that is granted to the caller (REPLY_GRANT). If the copy fails, file.read at `position` has them"
  in  u64 offset
  in  u32 most
  out u64 position
  out u64 at
  out u32 count
  fail E_NOT_SUPPORTED

op stand 2 "A standing grant (REPLY_GRANT) for the file's first `end` bytes, which begin at `at`. It lasts until one of them changes. The file has `bytes`, and its own position stays. Optional"
  out u64 at
  out u64 end
  out u64 bytes
  out u64 position
  fail E_NOT_SUPPORTED

op lend 3 "A timed grant (abi/timed_grants.h) for a cache that has the file's bytes at their own offsets. `attributes` hold as long as `ticket` does. file.read at the offset of a missing page may load it. The file's own position stays. Optional"
  out u64 ticket
  out u64 position
  out bytes attributes[128]
  fail E_NOT_SUPPORTED
