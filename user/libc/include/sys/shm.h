/* System V shared memory, within one node. Numbers and layout are those of Linux on x86-64. */
#pragma once

#include <sys/ipc.h>

#define SHMLBA 4096

#define SHM_R         0400
#define SHM_W         0200
#define SHM_HUGETLB   04000
#define SHM_NORESERVE 010000

#define SHM_RDONLY 010000
#define SHM_RND    020000
#define SHM_REMAP  040000
#define SHM_EXEC   0100000

#define SHM_LOCK   11
#define SHM_UNLOCK 12
#define SHM_STAT   13
#define SHM_INFO   14

#define SHM_STAT_ANY 15
#define SHM_LOCKED   02000 /* in shm_perm.mode */

typedef unsigned long shmatt_t;

struct shmid_ds {
    struct ipc_perm shm_perm;
    size_t shm_segsz;
    time_t shm_atime, shm_dtime, shm_ctime;
    pid_t shm_cpid, shm_lpid;
    shmatt_t shm_nattch;
    unsigned long reserved[2];
};

/* What IPC_INFO gives. */
struct shminfo {
    unsigned long shmmax, shmmin, shmmni, shmseg, shmall, reserved[4];
};

/* What SHM_INFO gives. Sizes are in pages. */
struct shm_info {
    int used_ids;
    unsigned long shm_tot, shm_rss, shm_swp, swap_attempts, swap_successes;
};

int shmget(key_t key, size_t bytes, int flags);
void *shmat(int id, const void *at, int flags);
int shmdt(const void *at);
int shmctl(int id, int command, struct shmid_ds *buffer);
