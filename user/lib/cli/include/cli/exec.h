#pragma once

#include <stdbool.h>

/* As execvp, but a file that is named by its path needs no execute bit, as in Shoal's shell. Returns only with errno.
 */
void exec_command(char *const *words);

/* Blocks. Whether the file is a Linux program whose loader does not exist, for which exec gives only ENOENT. */
bool exec_lacks_loader(const char *path);
#define EXEC_NO_LOADER "its loader was not found; a dynamic Linux program needs an image (--image NAME)"

/* As strerror for an error of fork or posix_spawn, but it names the resource behind EAGAIN. */
const char *exec_fork_failure(int error);
#define EXEC_NO_PROCESSES "the node's processes, or your share of them, are used up"

/* What to append to "not found" for a program's name or path: "", or a "; " and how to get it. */
const char *exec_advice(const char *program);

/* Sets the variables that Open MPI and MPICH's UCX need on Shoal, unless they are set. False: no memory. */
bool exec_set_mpi_defaults(void);
/* Adds a library to LD_PRELOAD, unless it is there. */
bool exec_preload(const char *library);
#define EXEC_MPICH_LIBRARY "/shoal/lib/mpi-finalize.so" /* see user/bin/mpi/preload/finalize.c */
/* For a step of one task: preloads user/bin/mpi/preload/alone.c if the image has Open MPI 4. */
bool exec_prepare_single_task(void);
