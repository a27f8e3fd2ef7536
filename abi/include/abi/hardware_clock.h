#pragma once

/* One more enum clock_id. It counts the seconds of the hardware clock, which runs on while a virtual machine is paused.
 * Only differences mean something. Setting that clock adds more than 2^32. It is 0 if there is no such clock.
 * A machine that is not `pausable` (a setting) derives it from the monotonic clock, and touches no port. */
#define CLOCK_ID_HARDWARE_S 4
