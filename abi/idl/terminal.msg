service terminal 0x1400 level 2 "Settings and job control of a terminal, on the same handle as its file service"

op state 1 "A struct terminal_state (abi/terminal.h)"
  out bytes state[128]

op configure 2 "Set a struct terminal_settings"
  in  bytes settings[64]
  fail E_INVALID

op resize 3 "Set the window size; a change sends SIGWINCH to the foreground group"
  in  u32 columns
  in  u32 rows

op foreground 4 "Set the session and its foreground group; `signals` comes from process.group_signals"
  in  u32 session
  in  u32 group
  in  optional handle signals

op queues 5 "Apply enum terminal_queues"
  in  u32 actions

op create 6 "A new pseudo-terminal"
  out handle master
  fail E_FULL, E_NO_MEMORY

op open 7 "The slave side of a pseudo-terminal"
  in  u32 number
  out handle slave
  fail E_NO_ENTRY

op drain 8 "Wait until the line has sent all output. A pseudo-terminal answers at once"
  fail E_FULL

op packets 9 "Of a master: turn packet mode on or off. Each read then gives a status byte, or a zero byte and data, as with TIOCPKT"
  in  bool on
  fail E_NOT_SUPPORTED
