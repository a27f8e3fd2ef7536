/* A further operation of the futex call: (address, expected value, date). It waits as FUTEX_OP_WAIT does, until that
 * time of the real-time clock. E_TIMED_OUT also comes early, when that clock is set or has run slow. */
#pragma once

#define FUTEX_OP_WAIT_DATE 4u
