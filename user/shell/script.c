/* Reads scripts as editors on any system save them. */
#include <errno.h>
#include <hooks.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

ssize_t nonblock_immune_read(int fd, void *to, size_t room); /* BusyBox's */

static int starts_with(const char *text, int count, const char *prefix)
{
    return (size_t)count >= strlen(prefix) && memcmp(text, prefix, strlen(prefix)) == 0;
}

const char *shell_script_error(int error)
{
    static char text[96];
    if (error == ENOEXEC)
        return "a damaged program, or one for another system; build it with the SDK's shoal-cc or for x86-64 Linux";
    snprintf(text, sizeof text, "cannot read the script: %s", strerror(error));
    return text;
}

char *shell_plain_text(char *text)
{
    char *to = text;
    for (const char *at = strncmp(text, BYTE_ORDER_MARK, 3) == 0 ? text + 3 : text; *at; at++)
        if (at[0] != '\r' || at[1] != '\n')
            *to++ = *at;
    *to = 0;
    return text;
}

int shell_read_script(int fd, char *to, int room, int line_number)
{
    int count = (int)nonblock_immune_read(fd, to, (size_t)room - 1);
    if (count > 0 && to[count - 1] == '\r' && nonblock_immune_read(fd, to + count, 1) == 1)
        count++;
    if (count <= 0)
        return count;
    if (line_number <= 1 && starts_with(to, count, "\177ELF")) {
        errno = ENOEXEC;
        return -1;
    }
    /* The shell skips zero bytes. */
    if (line_number <= 1 && starts_with(to, count, BYTE_ORDER_MARK))
        memset(to, 0, 3);
    for (int i = 0; i + 1 < count; i++)
        if (to[i] == '\r' && to[i + 1] == '\n')
            to[i] = 0;
    return count;
}
