/* Merges the output of several sources into one stream, optionally with a label before each line. */
#include <cli/lines.h>
#include <string.h>

size_t lines_complete(const char *bytes, size_t count)
{
    while (count && bytes[count - 1] != '\n')
        count--;
    return count;
}

void lines_write(struct lines *lines, uint64_t source, const char *label, const char *bytes, size_t count)
{
    for (size_t part; count; bytes += part, count -= part) {
        const char *newline = label[0] ? memchr(bytes, '\n', count) : NULL;
        part = newline ? (size_t)(newline + 1 - bytes) : count;
        if (lines->mid_line && lines->source != source)
            fputc('\n', lines->out);
        if (label[0] && (!lines->mid_line || lines->source != source))
            fprintf(lines->out, "%s: ", label);
        fwrite(bytes, 1, part, lines->out);
        lines->source = source;
        lines->mid_line = bytes[part - 1] != '\n';
    }
}

size_t lines_unfinished_character(const char *text, size_t bytes)
{
    for (size_t back = 1; back <= 3 && back <= bytes; back++) {
        uint8_t byte = (uint8_t)text[bytes - back];
        if ((byte & 0xc0) != 0x80) /* it starts a character, whose length its leading ones give */
            return byte >= 0xc0 && (size_t)__builtin_clz(~((uint32_t)byte << 24)) > back ? back : 0;
    }
    return 0;
}

size_t lines_character(const char *text, size_t left)
{
    static const uint32_t smallest[] = {0, 0, 0x80, 0x800, 0x10000};
    const uint8_t *at = (const uint8_t *)text;
    if (at[0] < 0xc0 || at[0] > 0xf4)
        return at[0] < 0x80;
    size_t length = 2;
    if (at[0] >= 0xf0)
        length = 4;
    else if (at[0] >= 0xe0)
        length = 3;
    if (length > left)
        return 0;
    uint32_t code = at[0] & (0x7fu >> length);
    for (size_t i = 1; i < length; i++) {
        if ((at[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (at[i] & 0x3fu);
    }
    bool surrogate = code >= 0xd800 && code <= 0xdfff;
    return code < smallest[length] || code > 0x10ffff || surrogate ? 0 : length;
}
