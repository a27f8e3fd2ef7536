/* System V objects and POSIX message queues. */
#include <mqueue.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#include "process_probes.h"

#define NEW            (IPC_CREAT | IPC_EXCL)
#define OPERATION(...) (&(struct sembuf){__VA_ARGS__})

static struct {
    long type;
    char text[9000];
} message = {1};

static key_t own_key(void)
{
    return 0x53000000 ^ getpid();
}

GROUP(segments)
{
    const key_t key = own_key();
    struct shmid_ds s;
    OK(shmget(key, 1, 0));
    OK(shmget(key, 0, NEW));
    OK(shmget(key, -1, NEW));
    const int id = OK(shmget(key, 100, NEW | 0600));
    OK(shmget(key, 100, NEW));
    OK(shmget(key, 101, 0));
    P(shmget(key, 0, 0) == id);
    OK(shmat(-1, NULL, 0));
    OK(shmat(id, bad + 1, 0));
    OK(shmat(id, bad, 0));
    OK(shmat(id, NULL, SHM_REMAP));
    char *p = shmat(id, NULL, SHM_RDONLY);
    P(shmctl(id, IPC_STAT, &s));
    P(s.shm_segsz);
    P(s.shm_nattch);
    P(s.shm_lpid == getpid());
    P(s.shm_atime != 0);
    P(s.shm_dtime);
    P(mprotect(p, 1, RW));
    IN_CHILD
    {
        P(shmctl(id, IPC_STAT, &s), s.shm_nattch);
    }
    P(shmdt(p + 1));
    P(shmdt(bad));
    P(shmdt(p));
    P(shmdt(p));
    P(shmctl(id, IPC_STAT, &s), s.shm_dtime != 0);
    P(shmat(id, p + 1, SHM_RND) == p);
    P(shmdt(p));
    P(shmctl(id, SHM_LOCK, NULL));
    P(s.shm_perm.mode = 07640, shmctl(id, IPC_SET, &s));
    P(shmctl(id, IPC_STAT, &s), s.shm_perm.mode);
    P(shmctl(id, SHM_UNLOCK, NULL));
    P(shmctl(id, IPC_STAT, &s), s.shm_perm.mode);
    P(s.shm_perm.uid = -1, shmctl(id, IPC_SET, &s));
    P(shmctl(id, 99, &s));
    LINUX(shmctl(id, IPC_STAT, bad));
    LINUX(shmctl(id, IPC_SET, bad));
    OK(shmctl(shmctl(0, SHM_INFO, &s), SHM_STAT_ANY, &s));
    P(shmctl(id, IPC_RMID, NULL));
    P(shmctl(id, IPC_RMID, NULL));
    OK(shmget(key, 1, 0));
}

GROUP(semaphores)
{
    const key_t key = own_key();
    struct semid_ds s;
    OK(semget(key, 1, 0));
    OK(semget(key, 0, NEW));
    OK(semget(key, -1, NEW));
    OK(semget(key, INT_MAX, NEW));
    const int id = OK(semget(key, 2, NEW | 0600));
    OK(semget(key, 2, NEW));
    OK(semget(key, 3, 0));
    P(semop(id, OPERATION(0, 1), 0));
    P(semop(id, OPERATION(2, 1), 1));
    P(semop(-1, OPERATION(0, 1), 1));
    LINUX(semop(id, bad, 1));
    P(semop(id, OPERATION(0, -1, IPC_NOWAIT), 1));
    P(semtimedop(id, OPERATION(0, -1), 1, SPAN(0, 1000)));
    P(semtimedop(id, OPERATION(0, -1), 1, SPAN(0, -1)));
    EACH (value, -1, 32768, 32767) {
        P(semctl(id, 1, SETVAL, value));
    }
    P(semop(id, OPERATION(1, 1), 1));
    P(outcome(START(semop(id, OPERATION(0, 5, SEM_UNDO), 1))));
    EACH (command, GETVAL, GETNCNT, GETZCNT, 99) {
        P(semctl(id, 0, command));
        P(semctl(id, 2, command));
    }
    EACH (command, GETALL, SETALL, IPC_STAT, IPC_SET, IPC_INFO) {
        LINUX(RAW(semctl, id, 0, command, bad));
    }
    P(semctl(id, 0, IPC_STAT, &s), s.sem_nsems);
    P(s.sem_otime != 0);
    P(s.sem_perm.gid = -1, semctl(id, 0, IPC_SET, &s));
    OK(semctl(semctl(0, 0, SEM_INFO, &s), 0, SEM_STAT_ANY, &s));
    interrupt_often();
    P(semop(id, OPERATION(0, -1), 1));
    P(semctl(id, 0, IPC_RMID));
    P(semctl(id, 0, GETVAL));
}

GROUP(messages)
{
    struct msqid_ds s;
    const int id = OK(msgget(IPC_PRIVATE, 0600));
    EACH (type, -1, 0, 3, 2, 1, 4) {
        P(message.type = type, msgsnd(id, &message, 10, 0));
    }
    P(msgsnd(id, &message, -1, 0));
    LINUX(msgsnd(id, bad, 1, 0));
    P(msgrcv(id, &message, 9, 0, 0));
    P(msgrcv(id, &message, -1, 0, 0));
    P(msgrcv(id, &message, 10, 9, IPC_NOWAIT));
    FIXED(10, msgrcv(id, &message, 10, 1, MSG_COPY | IPC_NOWAIT));
    FIXED(2, message.type);
    FIXED(ENOMSG, msgrcv(id, &message, 10, 4, MSG_COPY | IPC_NOWAIT));
    P(msgrcv(id, &message, 10, 0, MSG_COPY));
    P(msgrcv(id, &message, 10, 0, MSG_COPY | MSG_EXCEPT | IPC_NOWAIT));
    P(msgrcv(id, &message, 10, LONG_MIN, 0), message.type);
    P(msgrcv(id, &message, 10, 3, MSG_EXCEPT), message.type);
    P(msgrcv(id, &message, 4, 0, MSG_NOERROR));
    P(msgctl(id, IPC_STAT, &s), s.msg_qnum);
    P(s.msg_qbytes = 15, msgctl(id, IPC_SET, &s));
    P(msgsnd(id, &message, 10, IPC_NOWAIT));
    P(msgctl(id, 99, &s));
    OK(msgctl(msgctl(0, MSG_INFO, &s), MSG_STAT_ANY, &s));
    interrupt_often();
    P(msgsnd(id, &message, 10, 0));
    P(msgrcv(id, &message, 10, 9, 0));
    P(msgctl(id, IPC_RMID, NULL));
    P(msgsnd(id, &message, 1, 0));
}

static void use_objects(key_t key, int segment, int set, int queue)
{
    struct shmid_ds s = {0};
    OK(shmget(key, 1, 0));
    OK(shmget(key, 1, 0400));
    OK(shmget(key, 1, 0600));
    OK(shmat(segment, NULL, SHM_RDONLY));
    OK(shmat(segment, NULL, 0));
    OK(shmat(segment, NULL, SHM_RDONLY | SHM_EXEC));
    P(shmctl(segment, IPC_STAT, &s));
    P(shmctl(segment, SHM_UNLOCK, NULL));
    P(shmctl(segment, IPC_SET, &s));
    P(shmctl(segment, IPC_RMID, NULL));
    OK(semget(key, 1, 0));
    OK(semget(key, 1, 0600));
    P(semctl(set, 0, GETVAL));
    P(semop(set, OPERATION(0, 1), 1));
    P(semctl(set, 0, SETALL, &(short){1}));
    P(semctl(set, 0, IPC_RMID));
    OK(msgget(key, 0400));
    P(msgsnd(queue, &message, 1, 0));
    P(msgrcv(queue, &message, 1, 0, IPC_NOWAIT));
    P(msgctl(queue, IPC_RMID, NULL));
}

GROUP(root_ipc_modes)
{
    const key_t key = own_key();
    EACH (mode, 0600, 0640, 0620, 0606, 0060) {
        for (int owns = 0; owns < 2; owns++) {
            setegid(CAROL);
            seteuid(owns ? ALICE : BOB);
            const int segment = OK(shmget(key, 1, NEW | mode)), set = OK(semget(key, 1, NEW | mode)),
                      queue = OK(msgget(key, NEW | mode));
            seteuid(0);
            IN_CHILD
            {
                setgroups(1, &(gid_t){CAROL});
                setgid(ALICE);
                setuid(ALICE);
                use_objects(key, segment, set, queue);
            }
            shmctl(segment, IPC_RMID, NULL);
            semctl(set, 0, IPC_RMID);
            msgctl(queue, IPC_RMID, NULL);
        }
    }
}

#define SIZES(count, bytes) (&(struct mq_attr){.mq_maxmsg = count, .mq_msgsize = bytes})

GROUP(queues)
{
    char name[40], text[8];
    unsigned priority;
    struct mq_attr a;
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1};
    siginfo_t info;
    sprintf(name, "/shoal-probe-%d", getpid());
    P(mq_open(name, O_RDWR));
    P(mq_unlink(name));
    P(mq_open("/", O_RDWR));
    P(mq_open("/a/b", O_RDWR));
    P(mq_open(name, O_CREAT, 0600, SIZES(0, 8)));
    P(mq_open(name, O_CREAT, 0600, SIZES(1, -1)));
    const mqd_t q = OK(mq_open(name, O_RDWR | O_CREAT | O_EXCL, 0600, SIZES(2, 8)));
    P(mq_open(name, O_CREAT | O_EXCL, 0600, NULL));
    P(mq_send(mq_open(name, O_RDONLY), "", 1, 0));
    P(mq_receive(mq_open(name, O_WRONLY), text, 8, NULL));
    P(mq_unlink(name));
    P(mq_send(q, name, 9, 0));
    P(mq_send(q, "", 1, 32768));
    P(mq_send(1, "", 1, 0));
    P(mq_receive(q, text, 7, NULL));
    P(mq_timedreceive(q, text, 8, NULL, SPAN(1, 0)));
    P(mq_timedreceive(q, text, 8, NULL, SPAN(1, -1)));
    LINUX(mq_send(q, bad, 1, 0));
    sigprocmask(SIG_BLOCK, only(SIGUSR1), NULL);
    P(mq_notify(q, &event));
    P(mq_notify(q, &event));
    P(mq_notify(99, &event));
    P(mq_notify(q, &(struct sigevent){.sigev_notify = 99}));
    P(outcome(START(become(ALICE), mq_send(q, "", 0, 1))));
    P(sigwaitinfo(only(SIGUSR1), &info) == SIGUSR1);
    P(mq_send(q, "ab", 2, 7));
    P(mq_timedsend(q, "", 1, 0, SPAN(1, 0)));
    P(mq_setattr(q, &(struct mq_attr){O_NONBLOCK}, &a));
    P(a.mq_curmsgs);
    P(mq_send(q, "", 1, 0));
    P(mq_receive(q, text, 8, &priority));
    P(priority);
}

GROUP(root_queue_modes)
{
    char name[40];
    sprintf(name, "/shoal-probe-%d", getpid());
    OK(mq_open(name, O_RDWR | O_CREAT | O_EXCL, 0600, NULL));
    IN_CHILD
    {
        become(ALICE);
        OK(mq_open(name, O_RDONLY));
        P(mq_unlink(name));
    }
    P(mq_unlink(name));
}
