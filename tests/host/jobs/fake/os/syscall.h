/* Replaces libos's header: the system calls of the network server's fake, and those that threads need. */
#pragma once

#include_next <os/syscall.h>

err_t os_wait(handle_t notification, uint64_t mask, uint64_t deadline, uint64_t *bits_out);
err_t os_futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline);
uint32_t os_futex_wake(const uint32_t *word, uint32_t count);
