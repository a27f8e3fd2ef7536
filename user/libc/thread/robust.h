/* Between pthread_sync.c and the mutexes that outlive their owners. */
#pragma once

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define MUTEX_ROBUST 0x200 /* in the type of a mutex and its attributes */

bool robust_is_own(const pthread_mutex_t *mutex);
/* Blocks. The caller holds the mutex after 0 and EOWNERDEAD. */
int robust_lock(pthread_mutex_t *mutex, uint64_t deadline);
void robust_unlock(pthread_mutex_t *mutex);
