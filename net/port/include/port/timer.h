/* Timers for what exists once for each socket. Setting and stopping one takes constant time and no memory. */
#pragma once

#include <stdint.h>

#define TIMER_NEVER UINT64_MAX

struct timer {
    void (*expired)(struct timer *t); /* may set or free the timer */
    struct timer *next, **link;
    uint64_t due_ms;
};

/* Reads the clock once, and repeats that until timer_forget_now, which must accompany every wait. */
uint64_t timer_now_us(void);
void timer_forget_now(void);
/* It expires within a millisecond after `at_us`. TIMER_NEVER stops it. */
void timer_set(struct timer *t, uint64_t at_us);
void timers_run(uint64_t now_us);
uint64_t timers_next_us(void); /* no timer is due before */

uint64_t port_clock_ns(void);         /* what timer_now_us reads */
uint64_t port_hardware_clock_s(void); /* as CLOCK_ID_HARDWARE_S */
