/* Small files as editors and shells save them: byte order marks, UTF-16, hexadecimal, final newlines. */
#pragma once

#include <abi/types.h>

#define SAVED_KEY_BYTES 32u

/* Length of the UTF-8 byte order mark at the start of the text: 3 or 0. */
static inline size_t saved_utf8_mark(const char *text, size_t bytes)
{
    return bytes >= 3 && __builtin_memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
}

static inline size_t saved_utf16_mark(const char *text, size_t bytes)
{
    return bytes >= 2 && (__builtin_memcmp(text, "\xff\xfe", 2) == 0 || __builtin_memcmp(text, "\xfe\xff", 2) == 0) ? 2
                                                                                                                    : 0;
}

/* Length of the no-break space at the start of the text, or 0. Text copied from a web page has U+00A0 or U+202F. */
static inline size_t saved_no_break_space(const char *text, size_t bytes)
{
    if (bytes >= 2 && __builtin_memcmp(text, "\xc2\xa0", 2) == 0)
        return 2;
    return bytes >= 3 && __builtin_memcmp(text, "\xe2\x80\xaf", 3) == 0 ? 3 : 0;
}

/* True for UTF-16 of either byte order, with or without a mark. */
static inline bool saved_is_utf16(const char *text, size_t bytes)
{
    return saved_utf16_mark(text, bytes) ||
           (bytes >= 4 && !text[0] != !text[1] && !text[0] == !text[2] && !text[1] == !text[3]);
}

/* Writes UTF-8 or UTF-16 text as UTF-8, up to its first NUL character, and returns the length. `out` needs
 * 2 * `bytes` bytes. */
size_t saved_to_utf8(const char *text, size_t bytes, char *out);
/* Decodes exactly `out_bytes` bytes from hex digits. */
bool saved_hex(const char *text, size_t length, uint8_t *out, size_t out_bytes);
/* Reads shoal.key: 32 bytes, with or without a final newline, or 64 hex digits in any amount of white space. */
bool saved_key(const char *file, size_t bytes, uint8_t key_out[SAVED_KEY_BYTES]);
