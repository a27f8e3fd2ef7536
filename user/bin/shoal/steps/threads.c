#include "steps.h"

#include <errno.h>
#include <pthread.h>

#define STACK_BYTES 65536u

void steps_start_thread(void *(*function)(void *), void *argument)
{
    pthread_attr_t attributes;
    pthread_t thread;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    const int error = pthread_create(&thread, &attributes, function, argument);
    if (error)
        slurm_die("cannot start a thread: %s", error == EAGAIN ? "out of memory" : strerror(error));
}
