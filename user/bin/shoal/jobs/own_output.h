/* An output file on NFS that goes back with its task after a loss. user/bin/mover/nfs/outputs.c has the design. */
#pragma once

#include <stdbool.h>

/* Empties or creates the file, and returns a descriptor that appends. -1: it is to be opened as any other file. */
int own_output_open(const char *path, bool follows_an_attempt);
