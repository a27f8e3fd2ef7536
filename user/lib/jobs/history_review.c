/* The date up to which expiry has reviewed the history. The file has that date and its complement, as two u64. Without
 * it, expiry only does more work. */
#include <fcntl.h>
#include <unistd.h>

#include "history_format.h"

#define REVIEWED HISTORY_ROOT "/reviewed"

uint64_t history_reviewed_s(void)
{
    uint64_t words[2];
    const int fd = open(REVIEWED, O_RDONLY);
    if (fd < 0)
        return 0;
    const bool is_intact = read(fd, words, sizeof words) == sizeof words && words[0] == ~words[1];
    close(fd);
    return is_intact ? words[0] : 0;
}

void history_set_reviewed(uint64_t date_s)
{
    char path[] = REVIEWED;
    const uint64_t words[] = {date_s, ~date_s};
    const int fd = store_create(path, 0, STORE_ANYONE);
    if (fd < 0)
        return;
    (void)store_write_all(fd, words, sizeof words);
    close(fd);
}
