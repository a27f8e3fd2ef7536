service capture 0x3200 level 2 "Saving and loading a server's objects for checkpoints. `what` is an enum saved_kind of abi/saved.h, which says where each goes and what it means. `authority` is a System handle with RIGHT_MANAGE. A non-empty `refusal` says why the object cannot be saved"

op save 1 "Describe the object, or its part with this index"
  in  u32 what
  in  u64 subject
  in  u64 index
  in  handle authority
  out u64 next
  out string refusal[95]
  out bytes record[3900]
  out optional handle related
  fail E_NO_RIGHT, E_NOT_FOUND, E_AGAIN

op load 2 "Give the object the state that `save` described, or make one with that state"
  in  u32 what
  in  u64 subject
  in  bytes record[3900]
  in  handle authority
  in  optional handle related
  out u64 number
  out optional handle made
  fail E_NO_RIGHT, E_BAD_MESSAGE, E_FULL, E_NO_MEMORY
