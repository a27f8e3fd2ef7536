/* Shoal's additions to exec, wait and job control. */
#pragma once

#include <os/spawn.h>

/* From now on, signals sent to this process go to the remote program, and each of the two stops when the other does.
 * Does nothing for a local program, which is in the caller's process group already. */
void shoal_spawn_forward(const struct spawned *spawned);

/* EXIT_MEMORY or EXIT_FENCED if that is why a wait status says SIGKILL; otherwise 0. */
#define WEXITCAUSE(status) ((status) >> 16 & 0xff)

/* execve for a file that need not have an execute bit. */
int shoal_execve_any(const char *path, char *const argv[], char *const envp[]);

/* For bin/loader: as shoal_execve_any, and the result goes to the caller of os_spawn. */
void shoal_exec_spawned(const char *path, char *const argv[]);
