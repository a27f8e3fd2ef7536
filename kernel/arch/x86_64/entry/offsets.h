/* Offsets that assembly uses; offsets.c checks them against the structures. */
#pragma once

#define CPU_KERNEL_ENTRY_SP_OFFSET 8
#define CPU_USER_SP_SCRATCH_OFFSET 16
#define CPU_UNLOCKED_OFFSET        24
#define CPU_ASPACE_OFFSET          80
#define CPU_KERNEL_ROOT_OFFSET     192
#define CPU_ENTRY_SP_OFFSET        200
#define CPU_ANY_ROOT_OFFSET        208
#define CPU_USER_CR3_BITS_OFFSET   216
#define ASPACE_USER_ROOT_OFFSET    8
#define MEASURE_ISOLATION          1
#define MEASURE_RETPOLINE          2
#define MEASURE_BUFFERS            32
#define NUMBER_OF_CALL             0
#define NUMBER_OF_REPLY_RECV       3
#define NUMBER_OF_YIELD            18
#define FRAME_R15                  0
#define FRAME_R14                  8
#define FRAME_R13                  16
#define FRAME_R12                  24
#define FRAME_RBP                  32
#define FRAME_RBX                  40
#define FRAME_R11                  48
#define FRAME_R10                  56
#define FRAME_R9                   64
#define FRAME_R8                   72
#define FRAME_RAX                  80
#define FRAME_RDX                  96
#define FRAME_RSI                  104
#define FRAME_RDI                  112
#define FRAME_VECTOR               120
#define FRAME_RIP                  136
#define FRAME_CS                   144
#define FRAME_RFLAGS               152
#define FRAME_RSP                  160
#define FRAME_BYTES                176
