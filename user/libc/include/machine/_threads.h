/* The types of <threads.h>, which are those of <pthread.h>. */
#pragma once

#include <sys/cdefs.h>
#include <sys/types.h>

#include <sys/_pthreadtypes.h>

typedef pthread_t thrd_t;
typedef pthread_mutex_t mtx_t;
typedef pthread_cond_t cnd_t;
typedef pthread_key_t tss_t;
typedef pthread_once_t once_flag;

#define ONCE_FLAG_INIT      _PTHREAD_ONCE_INIT
#define TSS_DTOR_ITERATIONS 4
