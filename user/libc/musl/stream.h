/* Makes FILE musl's structure. It must be included before any other header. */
#pragma once

#define __FILE newlib_FILE
#include <sys/reent.h>
#undef __FILE
typedef struct _IO_FILE __FILE;

#define hidden
#define __locale_struct __locale_t
#include <musl/stdio_impl.h>

/* What musl's stream locks need of a thread. */
struct stream_user {
    int tid; /* 0 until it is first asked for */
};
extern __thread struct stream_user __stream_user;
void __stream_user_start(void);
void __futexwait(volatile int *word, int expected, int private);
void __wake(volatile int *word, int count, int private);

static inline struct stream_user *__pthread_self(void)
{
    if (!__stream_user.tid)
        __stream_user_start();
    return &__stream_user;
}

/* Before the first transfer of a stream with F_FRESH. */
void __stream_choose_buffer(FILE *stream);
