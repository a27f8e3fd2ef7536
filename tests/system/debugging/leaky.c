/* Only the stacks of a blocked and of a running thread lead to two blocks. With an argument, a third is lost. */
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

static pthread_barrier_t barrier;

static void *keep(void *blocks)
{
    void *volatile block = malloc(100);
    pthread_barrier_wait(&barrier);
    while (block)
        if (blocks)
            pause();
    return NULL;
}

static void *lose(void *unused)
{
    return malloc(77) ? NULL : &barrier;
}

int main(int argc, char **argv)
{
    pthread_t thread;
    pthread_barrier_init(&barrier, NULL, 3);
    pthread_create(&thread, NULL, keep, NULL);
    pthread_create(&thread, NULL, keep, argv);
    pthread_barrier_wait(&barrier);
    return argc > 1 && (pthread_create(&thread, NULL, lose, NULL) || pthread_join(thread, NULL));
}
