/* Our fnmatch agrees with the host's on random patterns. */
#define _GNU_SOURCE
#include <fnmatch.h>
#include <test/check.h>

int shoal_fnmatch(const char *pattern, const char *text, int flags);
#define fnmatch shoal_fnmatch
#include <libc/text/fnmatch.c>
#undef fnmatch

#define PICK(list) (list)[(size_t)rand() % (sizeof(list) / sizeof *(list))]

static void test_against_the_host(void)
{
    static const char *const elements[] = {"a",       "b",    "/",    ".",     "*",       "*",      "\\*",
                                           "[a-c]",   "[!a]", "[]a]", "[\\]]", "[a\\-c]", "[\\!a]", "[[:digit:]-]",
                                           "[[.-.]]", "b?"};
    static const char *const characters[] = {"a", "a", "b", "B", "/", ".", "7", "-", "]", "*", "!", "\\"};
    static const int modes[] = {0,
                                FNM_PATHNAME,
                                FNM_PERIOD,
                                FNM_PATHNAME | FNM_PERIOD,
                                FNM_NOESCAPE,
                                FNM_CASEFOLD,
                                FNM_PATHNAME | FNM_LEADING_DIR};
    for (int round = 0; round < 300000; round++) {
        char pattern[64] = "", text[8] = "";
        for (int n = rand() % 5; n > 0; n--)
            strcat(pattern, PICK(elements));
        for (int n = rand() % 5; n > 0; n--)
            strcat(text, PICK(characters));
        int flags = PICK(modes);
        bool same = shoal_fnmatch(pattern, text, flags) == fnmatch(pattern, text, flags);
        if (!same)
            fprintf(stderr, "pattern '%s', text '%s', flags %d\n", pattern, text, flags);
        CHECK(same);
    }
}

int main(void)
{
    RUN(test_against_the_host);
    return 0;
}
