/* Converts a batch script to the text that interpreters on Linux expect. */
#include <base/saved_text.h>
#include <slurm/syntax.h>
#include <string.h>

/* Text has no control characters but white space and those that scripts send to a terminal. */
static bool is_binary(const char *text, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++)
        if (!text[i] || ((unsigned char)text[i] < ' ' && !strchr("\a\b\t\n\v\f\r\033", text[i])))
            return true;
    return false;
}

static bool is_utf16_text(const char *text, size_t bytes)
{
    for (size_t i = 0; i + 1 < bytes; i += 2)
        if (!text[i] && !text[i + 1])
            return false;
    return saved_is_utf16(text, bytes);
}

/* A CR on its own ends a line only in a text without any LF. */
static size_t convert_line_ends(char *text, size_t bytes)
{
    const char line_end = memchr(text, '\n', bytes) ? '\n' : '\r';
    size_t used = 0;
    for (size_t i = 0; i < bytes; i++) {
        const bool ends_line = text[i] == line_end;
        while (ends_line && used && text[used - 1] == '\r')
            used--;
        text[used++] = (char)(ends_line ? '\n' : text[i]);
    }
    return used - (used && text[used - 1] == '\r');
}

size_t slurm_script_text(const char *saved, size_t bytes, char *out)
{
    if (is_utf16_text(saved, bytes) || !is_binary(saved, bytes))
        bytes = convert_line_ends(out, saved_to_utf8(saved, bytes, out));
    else
        memcpy(out, saved, bytes);
    out[bytes] = 0;
    return bytes;
}
