/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Linux loads no programs here, but its headers need these names. */
#pragma once

#include <asm/ptrace.h>

#define ELF_CLASS ELFCLASS64
#define ELF_DATA  ELFDATA2LSB
#define ELF_ARCH  EM_X86_64

#define elf_check_arch(header) false

typedef unsigned long elf_greg_t, elf_gregset_t[1], elf_fpregset_t;
