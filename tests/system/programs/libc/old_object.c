/* Compiled with newlib's headers alone, whose macros look into a FILE and whose struct tm is short. */
#include <stdio.h>
#include <time.h>

int main(void)
{
    struct {
        struct tm time;
        volatile int after[8];
    } guarded = {0};
    const time_t summer = 1720000000;
    char text[40] = "";
    int changed = 0;
    for (int byte = getc_unlocked(stdin); byte != EOF; byte = getc_unlocked(stdin))
        putc_unlocked(byte, stdout);
    localtime_r(&summer, &guarded.time);
    changed |= mktime(&guarded.time) != summer;
    strftime(text, sizeof text, "%R %z %Z", &guarded.time);
    for (int i = 0; i < 8; i++)
        changed |= guarded.after[i];
    printf(", end %d, error %d, %s, %s\n", feof(stdin), ferror(stdin), text, changed ? "damaged" : "intact");
    return 0;
}
