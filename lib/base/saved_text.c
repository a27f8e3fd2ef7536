/* Small files as editors and shells save them. */
#include <base/mem.h>
#include <base/saved_text.h>

static size_t utf8_length(uint32_t code)
{
    if (code < 0x80)
        return 1;
    if (code < 0x800)
        return 2;
    return code < 0x10000 ? 3 : 4;
}

static size_t put_utf8(uint32_t code, char *out)
{
    static const uint8_t leads[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t length = utf8_length(code);
    for (size_t i = length - 1; i > 0; i--, code >>= 6)
        out[i] = (char)(0x80 | (code & 0x3f));
    out[0] = (char)(leads[length] | code);
    return length;
}

static size_t utf16_to_utf8(const char *text, size_t bytes, char *out)
{
    const uint8_t *in = (const uint8_t *)text;
    size_t high = in[0] == 0xfe || in[0] == 0 ? 0 : 1, used = 0;
    uint32_t lead = 0;
    for (size_t at = saved_utf16_mark(text, bytes); at + 1 < bytes && (in[at] | in[at + 1]); at += 2) {
        uint32_t unit = (uint32_t)in[at + high] << 8 | in[at + 1 - high];
        bool is_lead = (unit & 0xfc00) == 0xd800, is_trail = (unit & 0xfc00) == 0xdc00;
        if (is_trail)
            used += put_utf8(lead ? 0x10000 + ((lead & 0x3ff) << 10 | (unit & 0x3ff)) : 0xfffd, out + used);
        else if (!is_lead)
            used += put_utf8(unit, out + used);
        lead = is_lead ? unit : 0;
    }
    return used;
}

size_t saved_to_utf8(const char *text, size_t bytes, char *out)
{
    size_t used = 0;
    if (saved_is_utf16(text, bytes))
        return utf16_to_utf8(text, bytes, out);
    for (size_t at = saved_utf8_mark(text, bytes); at < bytes && text[at]; at++)
        out[used++] = text[at];
    return used;
}

/* Shifts one more digit into the value. */
static bool put_digit(char c, uint8_t *out, size_t position)
{
    int letter = c | 0x20;
    int digit = -1;
    if (c >= '0' && c <= '9')
        digit = c - '0';
    else if (letter >= 'a' && letter <= 'f')
        digit = letter - 'a' + 10;
    if (digit >= 0)
        out[position / 2] = (uint8_t)(position % 2 ? out[position / 2] | digit : digit << 4);
    return digit >= 0;
}

bool saved_hex(const char *text, size_t length, uint8_t *out, size_t out_bytes)
{
    bool valid = length == 2 * out_bytes;
    for (size_t i = 0; valid && i < length; i++)
        valid = put_digit(text[i], out, i);
    return valid;
}

static bool is_raw_key(const char *file, size_t bytes)
{
    if (bytes < SAVED_KEY_BYTES || bytes > SAVED_KEY_BYTES + 2)
        return false;
    size_t extra = bytes - SAVED_KEY_BYTES;
    return memcmp(file + SAVED_KEY_BYTES, &"\r\n"[2 - extra], extra) == 0;
}

bool saved_key(const char *file, size_t bytes, uint8_t key_out[SAVED_KEY_BYTES])
{
    size_t digits = 0;
    if (is_raw_key(file, bytes)) {
        memcpy(key_out, file, SAVED_KEY_BYTES);
        return true;
    }
    for (size_t at = saved_utf8_mark(file, bytes) + saved_utf16_mark(file, bytes); at < bytes; at++) {
        if ((uint8_t)file[at] <= ' ') /* white space, or the high byte of a UTF-16 character */
            continue;
        if (digits / 2 == SAVED_KEY_BYTES || !put_digit(file[at], key_out, digits++))
            return false;
    }
    return digits / 2 == SAVED_KEY_BYTES;
}
