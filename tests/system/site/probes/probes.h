/* probes DIRECTORY: makes calls in an NFS mount, and prints a line "what: result" for each. It judges nothing, since
 * test_nfs_oracle.py compares its output on two clients. It runs as an account that is in one further group.
 *
 * DIRECTORY has the files that only root or another user can make; see that test. Each probe runs in a process of its
 * own, and in a new directory below DIRECTORY. */
#pragma once

#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

typedef void probe(void);

/* Each ends with NULL. */
extern probe *const permission_probes[], *const acl_probes[], *const file_probes[], *const lock_probes[],
                                                                                        *const event_probes[];

extern gid_t further_group;

__attribute__((format(printf, 2, 3))) void say(const char *what, const char *format, ...);
/* "success", or the name of errno. */
void say_outcome(const char *what, long result);
/* The result, or the name of errno. */
void say_number(const char *what, long result);
/* Its mode, and whose group it has. */
void say_file(const char *what, const char *path);

/* For a call that only prepares. If it fails, the probe ends and the program fails. */
#define MUST(call) must((long)(call), #call)
int must(long result, const char *call);

/* A new file with five bytes, which is open for reading and writing. */
int new_file(const char *path, mode_t mode);
/* A socket that is bound to the path, or -1. */
int bound_socket(const char *path);
