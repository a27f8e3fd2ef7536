/* newlib's other parts call its stream functions without floating point. Those are the full functions here. */

/* The same function under another name, in a section of its own so that the linker can drop it. */
#define ALSO_CALLED(function, name)                                                                                    \
    __asm__(".pushsection .text." #name ", \"ax\"; .weak " #name "; .type " #name ", @function; " #name                \
            ": jmp " #function "; .popsection")

ALSO_CALLED(fprintf, fiprintf);
ALSO_CALLED(sscanf, siscanf);
