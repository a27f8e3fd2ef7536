#pragma once

/* Added to the number in terminal.open. The handle does not count as an open slave, so closing it is no hang-up. */
#define TERMINAL_NAME_ONLY 0x80000000u
