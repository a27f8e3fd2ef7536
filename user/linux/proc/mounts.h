/* /proc/PID/mounts and mountinfo. */
#pragma once

#include <stdio.h>

void write_mounts(FILE *to, int unused);
void write_mount_tree(FILE *to, int unused);
