#include "offsets.h"

#include <abi/protection.h>
#include <abi/syscall.h>

#include "../cpu/machine.h"

_Static_assert(offsetof(struct cpu, aspace) == CPU_ASPACE_OFFSET, "offsets.h");
_Static_assert(offsetof(struct machine_cpu, kernel_cr3) == CPU_KERNEL_ROOT_OFFSET, "offsets.h");
_Static_assert(offsetof(struct machine_cpu, entry_sp) == CPU_ENTRY_SP_OFFSET, "offsets.h");
_Static_assert(offsetof(struct machine_cpu, any_root_phys) == CPU_ANY_ROOT_OFFSET, "offsets.h");
_Static_assert(offsetof(struct machine_cpu, user_cr3_bits) == CPU_USER_CR3_BITS_OFFSET, "offsets.h");
_Static_assert(offsetof(struct arch_aspace, user_root_phys) == ASPACE_USER_ROOT_OFFSET, "offsets.h");
_Static_assert(PROTECT_ISOLATION == MEASURE_ISOLATION && PROTECT_RETPOLINE == MEASURE_RETPOLINE &&
                   PROTECT_BUFFERS == MEASURE_BUFFERS,
               "offsets.h");
_Static_assert(SYS_call == NUMBER_OF_CALL && SYS_reply_recv == NUMBER_OF_REPLY_RECV && SYS_yield == NUMBER_OF_YIELD,
               "offsets.h");
_Static_assert(offsetof(struct cpu, unlocked) == CPU_UNLOCKED_OFFSET, "offsets.h");
_Static_assert(offsetof(struct trap_frame, r15) == FRAME_R15, "offsets.h");
_Static_assert(offsetof(struct trap_frame, r14) == FRAME_R14, "offsets.h");
_Static_assert(offsetof(struct trap_frame, r13) == FRAME_R13, "offsets.h");
_Static_assert(offsetof(struct trap_frame, r12) == FRAME_R12, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rbp) == FRAME_RBP, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rbx) == FRAME_RBX, "offsets.h");
_Static_assert(offsetof(struct cpu, kernel_entry_sp) == CPU_KERNEL_ENTRY_SP_OFFSET, "offsets.h");
_Static_assert(offsetof(struct cpu, user_sp_scratch) == CPU_USER_SP_SCRATCH_OFFSET, "offsets.h");
_Static_assert(offsetof(struct trap_frame, r11) == FRAME_R11, "offsets.h");
_Static_assert(offsetof(struct trap_frame, r10) == FRAME_R10, "offsets.h");
_Static_assert(offsetof(struct trap_frame, r9) == FRAME_R9, "offsets.h");
_Static_assert(offsetof(struct trap_frame, r8) == FRAME_R8, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rax) == FRAME_RAX, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rdx) == FRAME_RDX, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rsi) == FRAME_RSI, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rdi) == FRAME_RDI, "offsets.h");
_Static_assert(offsetof(struct trap_frame, vector) == FRAME_VECTOR, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rip) == FRAME_RIP, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rflags) == FRAME_RFLAGS, "offsets.h");
_Static_assert(offsetof(struct trap_frame, rsp) == FRAME_RSP, "offsets.h");
_Static_assert(offsetof(struct trap_frame, cs) == FRAME_CS, "offsets.h");
_Static_assert(sizeof(struct trap_frame) == FRAME_BYTES, "offsets.h");
_Static_assert(sizeof(struct trap_frame) % 16 == 0, "the stack is aligned at calls");
