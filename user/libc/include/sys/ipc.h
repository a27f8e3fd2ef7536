/* What System V IPC objects have in common. Numbers and layout are those of Linux on x86-64. */
#pragma once

#include <sys/types.h>

#define IPC_PRIVATE ((key_t)0)
#define IPC_CREAT   01000
#define IPC_EXCL    02000
#define IPC_NOWAIT  04000

#define IPC_RMID 0
#define IPC_SET  1
#define IPC_STAT 2
#define IPC_INFO 3

struct ipc_perm {
    int key;
    unsigned uid, gid, cuid, cgid, mode;
    unsigned long reserved[3];
};

key_t ftok(const char *path, int project);
