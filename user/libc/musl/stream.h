/* Makes FILE musl's structure. It must be included before any other header. */
#pragma once

#define __FILE newlib_FILE
#include <sys/reent.h>
#undef __FILE
typedef struct _IO_FILE __FILE;

#define hidden
#define __locale_struct __locale_t
#include <musl/stdio_impl.h>

/* What the stream locks need of a thread. */
struct stream_user {
    int tid;       /* 0 until it is first asked for */
    FILE *reading; /* the stream whose lock it holds at a cancellation point */
    int exiting;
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
/* For ungetc: makes space before the unread input. Returns 0 without memory. */
int __stream_extend_pushback(FILE *stream);
/* The write function of memory and cookie streams, which calls their unchecked_write. */
size_t __stream_write_checked(FILE *stream, const unsigned char *from, size_t bytes);
int __stream_print_unbuffered(FILE *stream, const char *format, va_list arguments) __printflike(2, 0);
