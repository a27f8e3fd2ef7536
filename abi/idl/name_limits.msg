service name_limits 0x7300 level 3 "The tables of a node's names server, for monitors. Optional"

op read 1 "How many of its files, pipe ends and counters are open and may be, and how many inotify watches it can hold"
  out u32 files
  out u32 files_max
  out u32 watches_max
