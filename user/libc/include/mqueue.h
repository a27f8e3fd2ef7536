/* POSIX message queues. */
#pragma once

#include <fcntl.h>
#include <signal.h>
#include <time.h>

#ifndef MQ_PRIO_MAX
#define MQ_PRIO_MAX 32768
#endif

typedef int mqd_t;

struct mq_attr {
    long mq_flags, mq_maxmsg, mq_msgsize, mq_curmsgs;
    long __reserved[4];
};

mqd_t mq_open(const char *name, int flags, ...);
int mq_close(mqd_t queue);
int mq_unlink(const char *name);
int mq_getattr(mqd_t queue, struct mq_attr *attributes);
int mq_setattr(mqd_t queue, const struct mq_attr *attributes, struct mq_attr *before);
int mq_send(mqd_t queue, const char *message, size_t bytes, unsigned priority);
int mq_timedsend(mqd_t queue, const char *message, size_t bytes, unsigned priority, const struct timespec *until);
ssize_t mq_receive(mqd_t queue, char *message, size_t capacity, unsigned *priority);
ssize_t mq_timedreceive(mqd_t queue, char *message, size_t capacity, unsigned *priority, const struct timespec *until);
int mq_notify(mqd_t queue, const struct sigevent *event);
