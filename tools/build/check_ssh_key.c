/* A public key is "TYPE BASE64 [COMMENT]". The data is a sequence of fields, each with a 32-bit length, and the first
 * repeats the type (RFC 4253, section 6.6). */
#include "check_ssh_key.h"

#include <base/config.h>
#include <stdio.h>
#include <string.h>

enum { LENGTH_BYTES = 4, RSA_2048_BYTES = 256 };

/* Stops at the first character that is no digit, such as padding. */
static size_t decode_base64(const char *text, uint8_t *out)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    size_t bytes = 0;
    uint32_t bits = 0, count = 0;
    for (; *text; text++) {
        const char *digit = strchr(digits, *text);
        if (!digit)
            break;
        bits = bits << 6 | (uint32_t)(digit - digits);
        count += 6;
        if (count >= 8) {
            count -= 8;
            out[bytes++] = (uint8_t)(bits >> count);
        }
    }
    return bytes;
}

/* 0 if the last one is cut off. */
static uint32_t count_fields(const uint8_t *data, size_t bytes)
{
    uint32_t fields = 0;
    size_t at = 0;
    for (; at + LENGTH_BYTES <= bytes; fields++)
        at += LENGTH_BYTES +
              ((size_t)data[at] << 24 | (size_t)data[at + 1] << 16 | (size_t)data[at + 2] << 8 | data[at + 3]);
    return at == bytes ? fields : 0;
}

static const char *entry_fault(const char *entry)
{
    static uint8_t data[CONFIG_BYTES_MAX];
    size_t type_bytes = strcspn(entry, " \t,");
    size_t bytes = decode_base64(entry + type_bytes + strspn(entry + type_bytes, " \t"), data);
    if (type_bytes == 0 || bytes < LENGTH_BYTES + type_bytes || data[LENGTH_BYTES - 1] != type_bytes ||
        memcmp(data + LENGTH_BYTES, entry, type_bytes) != 0)
        return "is not an OpenSSH public key; paste the line from a .pub file, without commas in its comment";
    if (count_fields(data, bytes) < 2)
        return "is cut off; paste the whole line from the .pub file";
    if (strncmp(entry, "ssh-rsa", type_bytes) == 0 && bytes < RSA_2048_BYTES)
        return "is an RSA key of less than 2048 bits";
    return NULL;
}

const char *ssh_keys_fault(const char *list)
{
    static char text[200];
    for (const char *entry = list + strspn(list, " \t,"); *entry; entry += strspn(entry, " \t,")) {
        int length = (int)strcspn(entry, ",");
        const char *fault = entry_fault(entry);
        if (fault) {
            snprintf(text, sizeof text, "ssh_key: '%.*s' %s", length < 40 ? length : 40, entry, fault);
            return text;
        }
        entry += length;
    }
    return NULL;
}
