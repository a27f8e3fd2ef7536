/* Random bytes for keys. */
#pragma once

#include <sys/types.h>

#define GRND_NONBLOCK 1u
#define GRND_RANDOM   2u
#define GRND_INSECURE 4u

ssize_t getrandom(void *to, size_t bytes, unsigned flags);
int getentropy(void *to, size_t bytes);
