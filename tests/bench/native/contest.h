/* make bench-native: Shoal's shipped objects against the host's libraries, on the host's processor. The build puts
 * user_, runtime_ or kernel_ before the names in those objects. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define NO_TARGET    0.0
#define TARGET       1.5 /* of the C library's routines */

enum { AREA_BYTES = 65 << 20 };
extern uint8_t *source, *destination; /* each has AREA_BYTES, and starts a page */

/* Runs `routine` `count` times on `bytes`, and returns a result on which both sides must agree. */
typedef uint64_t batch(void *routine, size_t bytes, size_t count);

struct contest {
    const char *name, *peer;
    batch *run;
    void *ours, *theirs;
    double target; /* for our time divided by theirs */
};

void measure(const struct contest *contest, size_t bytes); /* prints a line of JSON */

void measure_memory(void);
void measure_strings(void);
void measure_malloc(void);
void measure_hashes(void);
void measure_ciphers(void);
void measure_images(void);
