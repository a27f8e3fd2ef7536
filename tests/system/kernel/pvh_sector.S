/* A boot sector for Bochs, which cannot load a kernel itself. It copies the SECTORS sectors after it to the address
 * START_INFO, and enters the kernel's PVH door at ENTRY. test_bochs.py defines the three. */

#define ATA_DATA    0x1f0
#define ATA_COUNT   0x1f2 /* the four bytes of the address follow, and then the command */
#define ATA_STATUS  0x1f7
#define ATA_BY_LBA  0xe0000000
#define ATA_READ    0x20
#define ATA_BUSY    0x80
#define ATA_REQUEST 0x08

    .code16
    cli
    cld
    movb $2, %al /* address line 20 */
    outb %al, $0x92
    lgdt %cs:gdt_pointer
    movl $0x11, %eax /* protected mode, with caches */
    movl %eax, %cr0
    ljmp $8, $protected

    .code32
protected:
    movl $16, %eax
    movl %eax, %ds
    movl %eax, %es
    movl %eax, %ss
    movl $START_INFO, %edi
    movl $(ATA_BY_LBA + 1), %ebx
next_command:
    movl $ATA_COUNT, %edx
    movb $0, %al /* 256 sectors, since each command waits for a seek */
    outb %al, %dx
    movl %ebx, %eax
    .rept 4
    incl %edx
    outb %al, %dx
    shrl $8, %eax
    .endr
    movl $ATA_STATUS, %edx
    movb $ATA_READ, %al
    outb %al, %dx
next_sector:
    movl $ATA_STATUS, %edx
    inb %dx, %al
    andb $(ATA_BUSY | ATA_REQUEST), %al
    cmpb $ATA_REQUEST, %al
    jne next_sector
    movl $ATA_DATA, %edx
    movl $256, %ecx
    rep insw
    incl %ebx
    cmpb $1, %bl
    jne next_sector
    cmpl $(ATA_BY_LBA + SECTORS), %ebx
    jbe next_command
    movl $START_INFO, %ebx
    ljmp $8, $ENTRY

gdt:
    .quad 0, 0x00cf9a000000ffff, 0x00cf92000000ffff
gdt_pointer:
    .short gdt_pointer - gdt - 1
    .long gdt

    .org 510
    .short 0xaa55
