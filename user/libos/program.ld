/* Where a program's parts lie: below 2 GiB (code has 32-bit addresses), each kind on pages of its own, so that none is both
 * writable and executable. The loader maps text and constants straight from the file. */
ENTRY(_start)

PHDRS
{
    text PT_LOAD FLAGS(5);
    constants PT_LOAD FLAGS(4);
    data PT_LOAD FLAGS(6);
    tls PT_TLS FLAGS(4);
}

SECTIONS
{
    . = DEFINED(program_start) ? program_start : 0x400000;
    .text : ALIGN(4096) { KEEP(*(.stamp)) *(.text.start) *(.text .text.*) } :text
    . = ALIGN(4096);
    .rodata : ALIGN(4096) { *(.rodata .rodata.*) *(.eh_frame*) } :constants
    .init_array : {
        __preinit_array_start = .; KEEP(*(.preinit_array)) __preinit_array_end = .;
        __init_array_start = .; KEEP(*(SORT_BY_INIT_PRIORITY(.init_array.*))) KEEP(*(.init_array)) __init_array_end = .;
        __fini_array_start = .; KEEP(*(SORT_BY_INIT_PRIORITY(.fini_array.*))) KEEP(*(.fini_array)) __fini_array_end = .;
    } :constants

    /* The first image of thread-local storage, copied for each thread; only its size and bytes count, not where it lies.
     * user/libos/thread.c rounds the block up to tls_alignment: linker and libos then agree on
     * where it begins below the thread pointer. Its zeros are in no loaded segment: they would run into the next one. */
    .tdata : ALIGN(MAX(64, ALIGNOF(.tbss))) { tls_image_start = .; *(.tdata .tdata.*) } :constants :tls
    tls_image_end = tls_image_start + SIZEOF(.tdata);
    .tbss : ALIGN(64) { *(.tbss .tbss.*) *(.tcommon) . = ALIGN(64); } :tls
    tls_alignment = MAX(64, MAX(ALIGNOF(.tdata), ALIGNOF(.tbss)));
    tls_block_bytes = ADDR(.tbss) + SIZEOF(.tbss) - tls_image_start;

    /* .tbss takes no room in the address space as the linker counts, but the segment's size includes it. */
    . = ALIGN(ADDR(.tbss) + SIZEOF(.tbss), 4096);
    .data : ALIGN(4096) { *(.data .data.*) } :data
    /* Arrays have a larger alignment than scalars. So the scalars come to share few pages, and a start takes fewer faults. */
    .bss : ALIGN(64) { *(SORT_BY_ALIGNMENT(.bss*)) *(COMMON) } :data
    program_end = .;

    /DISCARD/ : { *(.comment) *(.note*) *(.gnu*) }
}
