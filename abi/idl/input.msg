service input 0x1700 level 1 "Keyboard input for the screen's terminal"

op type 1 "Bytes as a terminal would send them. Bytes that do not fit in the queue are dropped"
  in  bytes data[64]
