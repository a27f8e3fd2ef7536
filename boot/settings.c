/* The configuration text on its way to the kernel. */
#include "loader.h"

#include <base/config.h>
#include <base/format.h>
#include <base/saved_text.h>

void settings_load(struct source *source, struct blob *config)
{
    struct blob file;
    if (!source_load(source, "shoal.conf", &file))
        stop("there is no file shoal.conf", source_text(source),
             "put a shoal.conf beside the loader; boot/shoal.conf is one");
    /* Some PXE stacks report the buffer's size, not the file's. This much is enough to exceed the kernel's limit. */
    UINT64 enough = 3ull * CONFIG_BYTES_MAX, bytes = file.bytes < enough ? file.bytes : enough;
    config->base = pages_below_4g(2 * bytes + 1, EfiLoaderData);
    config->bytes = saved_to_utf8((const char *)file.base, bytes, (char *)config->base);
    pages_free(file.base, file.bytes + 1);
}

void *settings_extend(struct blob *config, UINT64 bytes)
{
    UINT8 *joined = pages_below_4g(config->bytes + bytes + 2, EfiLoaderData), *end = joined + config->bytes;
    CopyMem(joined, config->base, config->bytes);
    *end = '\n';
    *config = (struct blob){joined, config->bytes + 1 + bytes};
    return end + 1;
}

const struct config *settings_parse(const struct blob *config)
{
    static struct config parsed;
    static struct config_error error;
    config_parse((const char *)config->base, config->bytes, &parsed, &error); /* the kernel reports bad lines */
    return &parsed;
}

void settings_prefer_boot_nic(const struct source *source, struct blob *config)
{
    char line[32];
    const UINT8 *m = source->mac;
    if (!m || config_value(settings_parse(config), "nic"))
        return;
    UINTN length = (UINTN)base_format(line, sizeof line, "nic = %02x:%02x:%02x:%02x:%02x:%02x", m[0], m[1], m[2], m[3],
                                      m[4], m[5]);
    CopyMem(settings_extend(config, length), line, length);
}
