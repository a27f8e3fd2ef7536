/* The network boot program for legacy BIOS clients: it says that Shoal needs UEFI. PXE loads it at 0:7c00. */
    .code16
    .globl _start
_start:
    xorw %ax, %ax
    movw %ax, %ds
    movw $message, %si
    cld
    sti
1:  lodsb
    testb %al, %al
    jz 2f
    movb $0x0e, %ah /* write one character */
    movw $7, %bx
    int $0x10
    jmp 1b
2:  xorw %ax, %ax   /* wait for a key */
    int $0x16
    int $0x18       /* go on to the next boot device */

message:
    .ascii "\r\nShoal needs UEFI, but this machine booted in legacy BIOS mode.\r\n"
    .ascii "Switch the boot mode to UEFI in the firmware setup.\r\n"
    .asciz "Press a key to try the next boot device.\r\n"
