/* A further operation of the futex call: (address, count to wake, count to move, target address, expected value)
 * -> woken and moved. The moved threads then wait for the target word. An expected value above UINT32_MAX matches any.
 * E_AGAIN: the word differs or is not loaded. When a task is frozen, the waits of moved threads end with E_AGAIN. */
#pragma once

#define FUTEX_OP_REQUEUE 3u
