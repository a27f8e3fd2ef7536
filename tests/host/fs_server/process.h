/* Comes before the sources of the server and of the mover. Each has its variables in a section, which is cleared when
 * its process starts again. */
#pragma once

#ifdef IS_MOVER
#pragma clang section bss = "mover_bss"
#define fail mover_fail /* the simulator has one too */
#else
#pragma clang section bss = "server_bss"
#endif
