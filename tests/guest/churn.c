/* churn MIB [RANDOM_PERCENT [PAGES [WORDS]]]: fills that much memory, and changes the first WORDS words (1) of PAGES of
 * its pages (a tenth) forever. The given part of each page is random, and the rest repeats its number. Each second it
 * prints the longest time for which it has not run, and the sum of such times, in milliseconds. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define PAGE_WORDS 512u
#define GAP_MS     2.0

static double now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static uint64_t next_random(void)
{
    static uint64_t state = 1;
    state ^= state << 13; /* xorshift64 */
    state ^= state >> 7;
    state ^= state << 17;
    return state;
}

int main(int argc, char **argv)
{
    const size_t pages = argc >= 2 ? strtoul(argv[1], NULL, 10) * 256 : 0;
    volatile uint64_t *words = pages ? malloc(pages * PAGE_WORDS * sizeof *words) : NULL;
    const size_t random_words = argc >= 3 ? PAGE_WORDS * strtoul(argv[2], NULL, 10) / 100 : PAGE_WORDS;
    const size_t changing = argc >= 4 ? strtoul(argv[3], NULL, 10) : pages / 10;
    const size_t changing_words = argc >= 5 ? strtoul(argv[4], NULL, 10) : 1;
    uint64_t count = 0;
    if (!words || !changing || changing > pages || changing_words > PAGE_WORDS)
        return 2;
    for (size_t i = 0; i < pages * PAGE_WORDS; i++)
        words[i] = i % PAGE_WORDS < random_words ? next_random() : i / PAGE_WORDS;
    for (double last = now_ms();; fflush(stdout)) {
        double longest = 0, sum = 0;
        for (const double end = last + 1000; last < end;) {
            volatile uint64_t *page = words + ++count % changing * (pages / changing) * PAGE_WORDS;
            for (size_t i = 0; i < changing_words; i++)
                page[i] = next_random();
            const double gap = now_ms() - last;
            last += gap;
            if (gap > longest)
                longest = gap;
            sum += gap > GAP_MS ? gap : 0;
        }
        printf("%.0f %.0f\n", longest, sum);
    }
}
