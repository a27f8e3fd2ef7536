service sealing 0x6c00 level 3 "The seals of an open file in memory (abi/file_seals.h). Optional"

op allow 1 "Let an empty file without a name take seals"
  fail E_INVALID, E_NOT_PERMITTED

op add 2 "Add seals. The file must be open for writing"
  in  u32 seals
  fail E_INVALID, E_NOT_PERMITTED, E_BUSY

op get 3 "Its seals. A file that takes none has SEAL_SEALS"
  out u32 seals
  fail E_INVALID
