# Linux and the process call each other directly, so the stack keeps the standard alignment.
KBUILD_CFLAGS += -mgeneral-regs-only -mno-red-zone -fno-asynchronous-unwind-tables -fno-addrsig
KBUILD_LDFLAGS += -m elf_x86_64
