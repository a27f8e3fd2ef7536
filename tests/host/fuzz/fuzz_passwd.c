/* An image's /etc/passwd: a name or an id, a newline, and any file. A record that is found has that name or id. */
#include "fuzz.h"

#include "image/user.c" // NOLINT(bugprone-suspicious-include): find_record is static

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    const char *input = bytes ? (const char *)data : "", *newline = memchr(input, '\n', bytes);
    if (!newline)
        return 0;
    SCOPED_RECORD found = {0};
    char *key = strndup(input, (size_t)(newline - input));
    fuzz_file_write(newline + 1, bytes - (size_t)(newline + 1 - input));
    if (find_record(fuzz_file_path, key, &found)) {
        MUST(strcmp(found.fields[NAME], key) == 0 || strcmp(found.fields[ID], key) == 0);
        for (size_t i = 0; i < FIELDS; i++)
            MUST(strlen(found.fields[i]) < bytes && !strpbrk(found.fields[i], ":\n"));
    }
    free(key);
    return 0;
}
