/* What cheap_crypto.c shares with a simulator. */
#pragma once

#include <stdint.h>

uint64_t rng(void);                     /* the simulator's */
extern uint64_t cheap_curve_operations; /* that were left out so far */
