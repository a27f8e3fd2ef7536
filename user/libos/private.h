/* Between the files of libos. */
#pragma once

#include <abi/startup.h>
#include <os/thread.h>

/* Bytes of the program's TLS block and thread block together, and their making at `area` (page aligned, zeroed). */
uint64_t tls_bytes(void);
struct os_thread *tls_make(void *area);

void thread_first(const struct startup *startup);

/* Called by crt0. */
_Noreturn void os_start(const struct startup *startup);
_Noreturn void os_thread_main(struct os_thread *thread);
void os_thread_begin(void);

/* Renews a TREE_RENEWED tree until its control handle is closed. */
err_t renewal_add(uint32_t node, handle_t control);
bool renewal_is_used(uint32_t node); /* this process has started such a tree there */

/* reconnect.c. A program of that other node is known to exist now. */
void remote_note_alive(uint32_t node);
/* Waits for the successor of that node's process server. E_GONE: the node is down, or has rebooted since that note. */
err_t remote_service_again(uint32_t node, uint64_t deadline, handle_t *service_out);
