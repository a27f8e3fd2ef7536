/* What the shipped objects expect from the rest of Shoal. */
#include <err.h>
#include <stdint.h>
#include <stdlib.h>

uint64_t kernel___stack_chk_guard;

__asm__(".text; .globl kernel___x86_indirect_thunk_r11; kernel___x86_indirect_thunk_r11: jmp *%r11");

static void fail(void)
{
    errx(1, "a check in Shoal's code failed");
}

void kernel___stack_chk_fail(void) __attribute__((alias("fail")));
void kernel_base_assert_failed(void) __attribute__((alias("fail")));
void user_base_assert_failed(void) __attribute__((alias("fail")));

/* Shoal's own allocator works only inside heap.c. */
void *user_malloc(size_t bytes)
{
    return malloc(bytes);
}

void user_free(void *block)
{
    free(block);
}
