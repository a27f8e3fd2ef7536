/* Device numbers. A character device has its number in its inode number, and the numbers are Linux's. */
#pragma once

#include <abi/terminal.h>

#define DEVICE_INODES               (5ull << 32)
#define DEVICE_NUMBER(major, minor) ((uint32_t)(major) << 20 | (minor))
#define DEVICE_MAJOR(number)        ((uint32_t)(number) >> 20)
#define DEVICE_MINOR(number)        ((uint32_t)(number) & 0xfffff)

#define DEVICE_NULL        DEVICE_NUMBER(1, 3)
#define DEVICE_ZERO        DEVICE_NUMBER(1, 5)
#define DEVICE_FULL        DEVICE_NUMBER(1, 7)
#define DEVICE_RANDOM      DEVICE_NUMBER(1, 8)
#define DEVICE_URANDOM     DEVICE_NUMBER(1, 9)
#define DEVICE_CONTROLLING DEVICE_NUMBER(5, 0)
#define DEVICE_PTY_MASTER  DEVICE_NUMBER(5, 2)

/* `number` is that of struct terminal_state. */
static inline uint32_t device_of_terminal(uint32_t number)
{
    return number >= TERMINAL_FIRST_PTY ? DEVICE_NUMBER(136, number - TERMINAL_FIRST_PTY) : DEVICE_NUMBER(4, number);
}

/* 0: the file has no number. */
static inline uint32_t device_of_inode(uint64_t inode)
{
    return inode >> 32 == DEVICE_INODES >> 32 ? (uint32_t)inode : 0;
}
