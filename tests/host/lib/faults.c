/* See <test/faults.h>. */
#include <errno.h>
#include <sys/mman.h>
#include <test/check.h>
#include <test/faults.h>

static struct {
    _Atomic unsigned steps, failing;
    bool lasting;
} *plan;

void fault_arm(unsigned step, bool lasting)
{
    if (!plan)
        plan = mmap(NULL, sizeof *plan, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(plan != MAP_FAILED);
    plan->steps = 0;
    plan->lasting = lasting;
    plan->failing = step;
}

bool fault_disarm(void)
{
    const bool failed = plan && plan->failing && plan->steps >= plan->failing;
    fault_arm(0, false);
    return failed;
}

bool fault_now(void)
{
    if (!plan || !plan->failing)
        return false;
    const unsigned step = ++plan->steps;
    if (step < plan->failing || (step > plan->failing && !plan->lasting))
        return false;
    errno = ENOMEM;
    return true;
}

FAULTY(void *, malloc, NULL, (size_t bytes), (bytes))
FAULTY(void *, calloc, NULL, (size_t count, size_t bytes), (count, bytes))
FAULTY(void *, realloc, NULL, (void *block, size_t bytes), (block, bytes))
FAULTY(char *, strdup, NULL, (const char *text), (text))
