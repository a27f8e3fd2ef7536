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
