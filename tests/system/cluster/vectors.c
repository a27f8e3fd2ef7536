/* vectors fill|drain: writes or checks a known stream. Meanwhile, a second thread holds a pattern in all vector
 * registers, and ends the program if one of them changes. */
#include <err.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define EACH_REGISTER(code) ".irp n, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15\n" code "\n.endr\n"
#define LOAD                EACH_REGISTER("vmovdqu 32 * \\n(%0), %%ymm\\n")
#define SPIN                "mov $1000000, %%ecx; 1: loop 1b\n"
#define STORE               EACH_REGISTER("vmovdqu %%ymm\\n, 32 * \\n(%1)")

enum { WORDS = 1 << 18, REGISTER_BYTES = 16 * 32 };

static void *watch_registers(void *unused)
{
    uint8_t pattern[REGISTER_BYTES], seen[REGISTER_BYTES] = {0};
    for (size_t i = 0; i < sizeof pattern; i++)
        pattern[i] = (uint8_t)(i % 251 + 1);
    do
        __asm__ volatile(LOAD SPIN STORE : : "r"(pattern), "r"(seen) : "rcx", "memory");
    while (memcmp(pattern, seen, sizeof seen) == 0);
    errx(1, "a vector register changed");
}

int main(int count, char **words)
{
    static uint32_t stream[WORDS], got[WORDS + 1];
    pthread_t watcher;
    for (uint32_t i = 0; i < WORDS; i++)
        stream[i] = i * 2654435761u;
    if (count != 2)
        errx(2, "usage: vectors fill|drain");
    if (pthread_create(&watcher, NULL, watch_registers, NULL) != 0)
        errx(1, "cannot start a thread");
    if (strcmp(words[1], "fill") == 0)
        return fwrite(stream, sizeof stream, 1, stdout) != 1;
    if (fread(got, 1, sizeof got, stdin) != sizeof stream || memcmp(got, stream, sizeof stream) != 0)
        errx(1, "the stream is corrupt");
    puts("intact");
    return 0;
}
