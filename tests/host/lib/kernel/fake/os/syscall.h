/* Replaces libos's header: the system calls of the fake kernel. */
#pragma once

#include <abi/info.h>
#include <abi/ipc.h>
#include <abi/syscall.h>
#include <abi/types.h>

struct message {
    uint64_t tag;
    uint64_t words[IPC_WORDS_MAX];
};

struct sys_result {
    err_t err;
    uint64_t value;
};

err_t os_call(handle_t endpoint, struct message *m, uint64_t deadline);
err_t os_reply_recv(handle_t reply, handle_t endpoint, struct message *m, handle_t *reply_out, uint64_t *badge_out,
                    uint64_t deadline);
err_t os_reply(handle_t reply, const struct message *m);
err_t os_signal(handle_t notification, uint64_t bits);
err_t os_handle_dup(handle_t h, uint32_t rights, handle_t *out);
err_t os_handle_close(handle_t h);
err_t os_handle_mint(handle_t endpoint, uint64_t badge, uint32_t rights, handle_t *out);
err_t os_handle_info(handle_t h, struct handle_info *out);
err_t os_create(handle_t budget, enum object_type type, uint64_t a, uint64_t b, uint64_t c, handle_t *out);
struct sys_result os_control(handle_t h, enum control_op op, uint64_t a, uint64_t b, uint64_t c, uint64_t d);
err_t os_vm_map(handle_t process, handle_t memory, uint64_t offset, uint64_t bytes, uint64_t address, uint32_t flags,
                uint64_t *at_out);
err_t os_vm_unmap(handle_t process, uint64_t address, uint64_t bytes);
err_t os_memory_rw(handle_t reply, uint64_t offset, void *buffer, uint64_t bytes, enum ipc_lend direction,
                   uint64_t *done_out);
uint64_t os_clock(enum clock_id clock);
err_t os_wait(handle_t notification, uint64_t mask, uint64_t deadline, uint64_t *bits_out);
err_t os_futex_wait(const uint32_t *word, uint32_t expected, uint64_t deadline);
uint32_t os_futex_wake(const uint32_t *word, uint32_t count);
