/* A program with its own allocator. The C library must give it no foreign block, and take its results from it. */
#define _GNU_SOURCE
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HEADER_BYTES 16

static _Alignas(HEADER_BYTES) char arena[1 << 20];
static size_t used;

static void *own(void *block)
{
    if ((size_t)((char *)block - arena) >= sizeof arena)
        abort();
    return block;
}

void *malloc(size_t bytes)
{
    char *block = arena + __atomic_fetch_add(&used, (bytes / HEADER_BYTES + 2) * HEADER_BYTES, __ATOMIC_RELAXED);
    *(size_t *)own(block) = bytes;
    return block + HEADER_BYTES;
}

void free(void *block)
{
    if (block)
        own(block);
}

void *realloc(void *block, size_t bytes)
{
    const size_t had = block ? *(size_t *)((char *)own(block) - HEADER_BYTES) : 0;
    return memcpy(malloc(bytes), block, had < bytes ? had : bytes);
}

static void *copy(void *text)
{
    return strdup(text);
}

int main(void)
{
    char *text = NULL;
    size_t room = 0;
    pthread_t thread;
    void *copied;
    FILE *file = own(tmpfile());
    fprintf(file, "%5000.3f\n", 0.1);
    rewind(file);
    if (getline(&text, &room, file) != 5001 || fclose(file) || setenv("NAME", own(text), 1) ||
        asprintf(&text, "%d", 1) < 0)
        return 1;
    if (pthread_create(&thread, NULL, copy, own(text)) || pthread_join(thread, &copied))
        return 1;
    free(own(copied));
    free(own(getcwd(NULL, 0)));
    free(own(calloc(100, 1000)));
    puts("every block was the program's own");
    return 0;
}
