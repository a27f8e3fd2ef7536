/* System V message queues, within one node. Numbers and layout are those of Linux on x86-64. */
#pragma once

#include <sys/ipc.h>

#define MSG_NOERROR 010000
#define MSG_EXCEPT  020000
#define MSG_COPY    040000

#define MSG_STAT 11
#define MSG_INFO 12

#define MSG_STAT_ANY 13

typedef unsigned long msgqnum_t, msglen_t;

struct msqid_ds {
    struct ipc_perm msg_perm;
    time_t msg_stime, msg_rtime, msg_ctime;
    unsigned long msg_cbytes;
    msgqnum_t msg_qnum;
    msglen_t msg_qbytes;
    pid_t msg_lspid, msg_lrpid;
    unsigned long reserved[2];
};

/* What IPC_INFO gives. With MSG_INFO, `msgpool` counts the queues, `msgmap` their messages and `msgtql` the bytes. */
struct msginfo {
    int msgpool, msgmap, msgmax, msgmnb, msgmni, msgssz, msgtql;
    unsigned short msgseg;
};

int msgget(key_t key, int flags);
int msgsnd(int id, const void *message, size_t bytes, int flags);
ssize_t msgrcv(int id, void *message, size_t capacity, long type, int flags);
int msgctl(int id, int command, struct msqid_ds *buffer);
