/* One task of a job array: counts the words that start in this task's share of a file.
 *
 *     run --job --name words -n 200 --cpu 1 --restart on-failure --file book.txt ./wordcount book.txt
 *     job wait words && job logs words | awk '{ sum += $1 } END { print sum }'
 */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

static long variable(const char *name, long otherwise)
{
    const char *value = getenv(name);
    return value ? strtol(value, NULL, 10) : otherwise;
}

int main(int argc, char **argv)
{
    const char *path = argc > 1 ? argv[1] : "/share/text/shoal.txt";
    long rank = variable("SHOAL_RANK", 0), count = variable("SHOAL_COUNT", 1), words = 0;
    FILE *text = fopen(path, "r");
    if (!text || fseek(text, 0, SEEK_END) != 0) {
        perror(path);
        return 1;
    }
    long size = ftell(text), start = size * rank / count, end = size * (rank + 1) / count;

    /* The byte before the share says whether the share begins inside a word. */
    fseek(text, start ? start - 1 : 0, SEEK_SET);
    int previous = start ? getc(text) : ' ';
    for (long at = start; at < end; at++) {
        int c = getc_unlocked(text);
        if (isspace(previous) && !isspace(c))
            words++;
        previous = c;
    }
    printf("%ld\n", words);
    return ferror(text) != 0;
}
