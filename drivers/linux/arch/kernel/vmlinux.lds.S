/* SPDX-License-Identifier: MIT OR GPL-2.0-only */
/* Links Linux into one relocatable object with four ordinary sections. Every marker lies inside one of them, so it
 * keeps its place in the final link. Nothing is freed or write-protected after the boot. */
#include <asm/cache.h>
#include <asm/thread_info.h>

#include <asm-generic/vmlinux.lds.h>

#undef linux
#define PCI_FIXUPS(pass) BOUNDED_SECTION_PRE_LABEL(.pci_fixup_##pass, _pci_fixups_##pass, __start, __end)

SECTIONS
{
    .text.linux 0 : {
        _text = .; _stext = .;
        TEXT_TEXT SCHED_TEXT LOCK_TEXT IRQENTRY_TEXT SOFTIRQENTRY_TEXT EXIT_TEXT
        _etext = .; __init_begin = .; _sinittext = .;
        INIT_TEXT
        _einittext = .; __init_end = .;
    }
    .rodata.linux 0 : ALIGN(64) {
        __start_rodata = .;
        SCHED_DATA
        *(.rodata .rodata.* .ref.rodata)
        __end_rodata = .;
    }
    .data.linux 0 : ALIGN(PAGE_SIZE) {
        _sdata = .;
        INIT_TASK_DATA(PAGE_SIZE)
        RO_AFTER_INIT_DATA DATA_DATA *(.data.*) EXIT_DATA INIT_DATA INIT_SETUP(16) INIT_CALLS CON_INITCALL
        . = ALIGN(16);
        PCI_FIXUPS(early) PCI_FIXUPS(header) PCI_FIXUPS(final) PCI_FIXUPS(enable)
        PCI_FIXUPS(resume) PCI_FIXUPS(resume_early) PCI_FIXUPS(suspend) PCI_FIXUPS(suspend_late)
        BOUNDED_SECTION_BY(__param, ___param)
        BOUNDED_SECTION_BY(__modver, ___modver)
        BOUNDED_SECTION_BY(__ex_table, ___ex_table)
        __start_notes = .; __stop_notes = .;
        _edata = .;
    }
    .bss.linux 0 : {
        __bss_start = .;
        *(.bss .bss.*)
        __bss_stop = .; _end = .;
    }
    /DISCARD/ : { EXIT_CALL COMMON_DISCARDS *(.note*) *(.comment) }
}

jiffies = jiffies_64;
