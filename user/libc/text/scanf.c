/* The scanf family, on musl's parser: newlib's reads neither hexadecimal floats nor numbered arguments. */
#include "musl/scan_source.h"

static void forget_pushback(struct scan_source *source)
{
    source->buf = source->rpos = source->rend = source->pushback + sizeof source->pushback;
}

int libc_scan_next(struct scan_source *source)
{
    forget_pushback(source);
    if (source->stream)
        return getc(source->stream);
    return *source->text ? (unsigned char)*source->text++ : EOF;
}

int vfscanf(FILE *restrict stream, const char *restrict format, va_list arguments)
{
    struct scan_source source = {.stream = stream};
    forget_pushback(&source);
    flockfile(stream);
    int count = libc_scan(&source, format, arguments);
    if (source.rpos < source.rend)
        ungetc(source.rend[-1], stream);
    funlockfile(stream);
    return count;
}

int vsscanf(const char *restrict text, const char *restrict format, va_list arguments)
{
    struct scan_source source = {.text = text};
    forget_pushback(&source);
    return libc_scan(&source, format, arguments);
}

int vscanf(const char *restrict format, va_list arguments)
{
    return vfscanf(stdin, format, arguments);
}

int fscanf(FILE *restrict stream, const char *restrict format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int count = vfscanf(stream, format, arguments);
    va_end(arguments);
    return count;
}

int sscanf(const char *restrict text, const char *restrict format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int count = vsscanf(text, format, arguments);
    va_end(arguments);
    return count;
}

int scanf(const char *restrict format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    int count = vscanf(format, arguments);
    va_end(arguments);
    return count;
}
