/* System V semaphores and message queues. The C library's numbers and structures are Linux's. */
#include <sys/msg.h>
#include <sys/param.h>
#include <sys/sem.h>

#include "../linux.h"

#define OPERATIONS_MAX    500 /* these two bound the checks of pointers. The C library has the limits */
#define MESSAGE_BYTES_MAX 8192

LINUX_CALL(semget, int key, int count, int flags)
{
    return result(semget(key, count, flags));
}

LINUX_CALL(semtimedop, int id, struct sembuf *operations, unsigned count, const struct timespec *timeout)
{
    if (count > OPERATIONS_MAX)
        return -E2BIG;
    readable(operations, count * sizeof *operations);
    return never_restarted(result(semtimedop(id, operations, count, IN_OPTIONAL(timeout))));
}

LINUX_CALL(semop, int id, struct sembuf *operations, unsigned count)
{
    return linux_semtimedop(id, operations, count, NULL);
}

LINUX_CALL(semctl, int id, int number, int command, void *argument)
{
    const int count = command == GETALL || command == SETALL ? shoal_semaphore_count(id) : 0;
    if (count < 0)
        return -errno;
    if (command == GETALL)
        writable(argument, (size_t)count * sizeof(short));
    else if (command == SETALL)
        readable(argument, (size_t)count * sizeof(short));
    else if (command == IPC_SET)
        readable(argument, sizeof(struct semid_ds));
    else if (command == IPC_STAT || command == SEM_STAT || command == SEM_STAT_ANY)
        writable(argument, sizeof(struct semid_ds));
    else if (command == IPC_INFO || command == SEM_INFO)
        writable(argument, sizeof(struct seminfo));
    return result(semctl(id, number, command, argument));
}

LINUX_CALL(msgget, int key, int flags)
{
    return result(msgget(key, flags));
}

LINUX_CALL(msgsnd, int id, const void *message, size_t bytes, int flags)
{
    readable(message, sizeof(long) + (bytes <= MESSAGE_BYTES_MAX ? bytes : 0));
    return never_restarted(result(msgsnd(id, message, bytes, flags)));
}

LINUX_CALL(msgrcv, int id, void *message, size_t capacity, long type, int flags)
{
    if ((ssize_t)capacity < 0)
        return -EINVAL;
    capacity = MIN(capacity, MESSAGE_BYTES_MAX);
    return never_restarted(result(msgrcv(id, writable(message, sizeof(long) + capacity), capacity, type, flags)));
}

LINUX_CALL(msgctl, int id, int command, struct msqid_ds *status)
{
    if (command == IPC_INFO || command == MSG_INFO)
        writable(status, sizeof(struct msginfo));
    if (command == IPC_STAT || command == MSG_STAT || command == MSG_STAT_ANY)
        OUT(status);
    return result(msgctl(id, command, command == IPC_SET ? IN(status) : status));
}
