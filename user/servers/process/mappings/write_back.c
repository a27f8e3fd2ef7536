/* Saves the stores to a replica whose mappers were killed. A thread does it, because the file's node may be slow. The
 * Memory comes from a program, so it is copied from and never mapped. */
#include "process.h"

#include <abi/paging.h>
#include <base/try.h>
#include <idl/file.h>
#include <os/log.h>
#include <os/replica.h>
#include <os/service.h>
#include <os/syscall.h>
#include <os/thread.h>
#include <string.h>

#define CALL_MS     30000u
#define STACK_BYTES (32u << 10)

static err_t save_page(const struct write_back *w, uint64_t offset, uint32_t bytes)
{
    uint8_t page[PAGE_BYTES], twin[PAGE_BYTES];
    const uint64_t twin_offset = offsetof(struct replica, twins) + offset;
    uint64_t done;
    err_t err = os_memory_rw(w->memory, offset, page, bytes, IPC_LEND_IN, &done);
    if (!err)
        err = os_memory_rw(w->memory, twin_offset, twin, bytes, IPC_LEND_IN, &done);
    if (err || memcmp(page, twin, bytes) == 0)
        return err;
    TRY(os_replica_write(w->file, os_deadline_ms(CALL_MS), offset, page, twin, bytes));
    return os_memory_rw(w->memory, twin_offset, page, bytes, IPC_LEND_OUT, &done);
}

static void finish(const struct write_back *w, err_t err)
{
    if (err && err != E_GONE) /* that file has ended with its node */
        os_log_error("process: stores to a mapped file of another node were lost: %s", os_error_text(err));
    os_handle_close(w->file);
    os_handle_close(w->token); /* last, because it frees `w` */
}

static void save_all(void *argument)
{
    const struct write_back *w = argument;
    uint64_t size = 0;
    err_t err = file_stat(w->file, os_deadline_ms(CALL_MS), NULL, NULL, &size, NULL, NULL);
    for (uint64_t at = 0; !err && at < size && at < REPLICA_BYTES; at += PAGE_BYTES)
        err = save_page(w, at, (uint32_t)(size - at < PAGE_BYTES ? size - at : PAGE_BYTES));
    finish(w, err);
}

void write_back_start(struct write_back *w)
{
    struct os_thread *thread;
    const err_t err = os_thread_create(save_all, w, STACK_BYTES, PRIORITY_NORMAL, &thread);
    if (err)
        finish(w, err);
    else
        os_thread_detach(thread);
}
