/* check-config: reads shoal.conf or shoal.key on the host with the code that reads it at boot.
 *
 *     check-config FILE          prints the settings in their normal spelling
 *     check-config --key FILE    prints the key in hexadecimal
 *     check-config --image NAME  checks the bundle on standard input; NAME is for messages
 */
#include "check_ssh_key.h"

#include <base/bundle.h>
#include <base/config.h>
#include <base/saved_text.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HEARTBEATS_MIN 5

static int fail(const char *path, const char *cause)
{
    fprintf(stderr, "%s: %s\n", path, cause);
    return 1;
}

/* Lines that are valid alone, but with which no node can join. */
static const char *conflict(const struct config *config)
{
    int64_t heartbeat_ms = 100, election_ms = 1000;
    config_number(config, "heartbeat_ms", &heartbeat_ms);
    config_number(config, "election_ms", &election_ms);
    if (election_ms < HEARTBEATS_MIN * heartbeat_ms)
        return "election_ms must be at least five times heartbeat_ms";
    if (config_value(config, "enrol") && !config_value(config, "enrol_key"))
        return "enrol needs enrol_key";
    return config_value(config, "ssh_key") ? ssh_keys_fault(config_value(config, "ssh_key")) : NULL;
}

static void warn(void *path, uint32_t line, const char *text)
{
    fprintf(stderr, "%s:%u: warning: %s\n", (const char *)path, line, text);
}

static int check_config(const char *path, const char *text, size_t bytes)
{
    static struct config config;
    struct config_error error;
    const char *key, *value;
    err_t err = config_parse(text, bytes, &config, &error);
    if (err == E_TOO_LONG)
        return fail(path, "the configuration is longer than 16 KiB");
    if (err) {
        fprintf(stderr, "%s:%u: %s\n", path, error.line, error.text);
        return 1;
    }
    if (conflict(&config))
        return fail(path, conflict(&config));
    uint32_t line;
    const char *fault = config_address_fault(&config, &line);
    if (fault) {
        fprintf(stderr, "%s:%u: %s\n", path, line, fault);
        return 1;
    }
    config_warnings(&config, warn, (void *)(uintptr_t)path);
    for (uint32_t place = 0; config_at(&config, place, &key, &value); place++) {
        if (config_replaced_line(&config, key))
            fprintf(stderr, "%s:%u: warning: this line is ignored, because only the last `%s` line counts%s\n", path,
                    config_replaced_line(&config, key), key,
                    strcmp(key, "ssh_key") == 0 ? "; list all keys there, separated by commas" : "");
        if (value)
            printf("%s = %s\n", key, value);
    }
    return 0;
}

static int check_key(const char *path, const char *file, size_t bytes)
{
    uint8_t key[SAVED_KEY_BYTES];
    if (!saved_key(file, bytes, key))
        return fail(path, "the cluster key is neither 32 bytes nor 64 hex digits");
    for (size_t i = 0; i < sizeof key; i++)
        printf("%02x", key[i]);
    putchar('\n');
    return 0;
}

static int check_image(const char *name)
{
    enum { PIECE_BYTES = 16 << 20 };
    static char *image;
    char what[200];
    size_t bytes = 0;
    while (!feof(stdin) && !ferror(stdin)) {
        char *larger = realloc(image, bytes + PIECE_BYTES);
        if (!larger)
            return fail(name, strerror(ENOMEM));
        image = larger;
        bytes += fread(image + bytes, 1, PIECE_BYTES, stdin);
    }
    return bundle_check(image, bytes, what, sizeof what) == E_OK ? 0 : fail(name, what);
}

int main(int argc, char **argv)
{
    static char file[3 * CONFIG_BYTES_MAX], text[2 * sizeof file];
    bool is_key = argc == 3 && strcmp(argv[1], "--key") == 0;
    if (argc == 3 && strcmp(argv[1], "--image") == 0)
        return check_image(argv[2]);
    if (argc != 2 && !is_key)
        return fail("usage", "check-config [--key | --image] FILE");
    const char *path = argv[argc - 1];
    FILE *stream = fopen(path, "rb");
    if (!stream)
        return fail(path, strerror(errno));
    size_t bytes = fread(file, 1, sizeof file, stream);
    int read_error = ferror(stream) ? errno : 0;
    fclose(stream);
    if (read_error)
        return fail(path, strerror(read_error));
    if (is_key)
        return check_key(path, file, bytes);
    return check_config(path, text, saved_to_utf8(file, bytes, text));
}
