/* System V semaphores, within one node. Numbers and layout are those of Linux on x86-64. */
#pragma once

#include <sys/ipc.h>
#include <time.h>

#define SEM_UNDO 0x1000

#define GETPID   11
#define GETVAL   12
#define GETALL   13
#define GETNCNT  14
#define GETZCNT  15
#define SETVAL   16
#define SETALL   17
#define SEM_STAT 18
#define SEM_INFO 19

#define SEM_STAT_ANY 20

struct semid_ds {
    struct ipc_perm sem_perm;
    time_t sem_otime, reserved1, sem_ctime, reserved2;
    unsigned long sem_nsems, reserved[2];
};

struct sembuf {
    unsigned short sem_num;
    short sem_op, sem_flg;
};

/* What IPC_INFO gives. With SEM_INFO, `semusz` counts the sets and `semaem` their semaphores. */
struct seminfo {
    int semmap, semmni, semmns, semmnu, semmsl, semopm, semume, semusz, semvmx, semaem;
};

int semget(key_t key, int count, int flags);
int semop(int id, struct sembuf *operations, size_t count);
int semtimedop(int id, struct sembuf *operations, size_t count, const struct timespec *timeout);
int semctl(int id, int number, int command, ...);
