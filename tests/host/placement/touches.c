#include "touches.h"

#include <signal.h>
#include <sys/mman.h>
#include <test/check.h>

#define PAGE 4096u

static char *range;
static size_t range_bytes;
static volatile sig_atomic_t touches;

static void on_fault(int number, siginfo_t *info, void *context)
{
    const size_t offset = (uintptr_t)info->si_addr - (uintptr_t)range;
    if (offset >= range_bytes || mprotect(range + offset - offset % PAGE, PAGE, PROT_READ | PROT_WRITE) != 0)
        abort();
    touches++;
}

void touches_begin(void *start, size_t bytes)
{
    const struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO};
    range = start;
    range_bytes = bytes;
    touches = 0;
    CHECK(sigaction(SIGSEGV, &action, NULL) == 0 && mprotect(start, bytes, PROT_NONE) == 0);
}

int touches_end(void)
{
    CHECK(touches > 0 && mprotect(range, range_bytes, PROT_READ | PROT_WRITE) == 0);
    printf("%d pages\n", touches);
    return touches;
}
