/* The numbers of the system calls: for the kernel's way in, and for the one header of user space that calls. */
#pragma once

enum syscall_number {
#define SYSCALL(name, number, text) SYS_##name = number,
#include "../../syscalls.def"
#undef SYSCALL
    SYS_COUNT = 22
};
