/* Extends Secure Boot from the loader to the files that it loads. tools/shoalpxe/signing.py writes their hashes into
 * the loader before it signs it. The configuration is pinned too, since it can name a command to run. */
#include "loader.h"

#include <base/bundle.h>
#include <seal/primitives.h>

#define REMEDY "sign the loader again with these files (`tools/pxe sign`), or restore the files"

static volatile struct {
    char marker[16];
    UINT8 pinned;
    UINT8 bundle_header[32]; /* the header has the hash of the table, which has the hash of every part */
    UINT8 config[32];
} pins = {.marker = "SHOAL-PINS-V1\1\2"};

static bool matches(const void *data, UINT64 bytes, const volatile UINT8 *pin)
{
    UINT8 hash[32], difference = 0;
    seal_sha256(data, bytes, "", 0, hash);
    for (UINTN i = 0; i < sizeof hash; i++)
        difference |= hash[i] ^ pin[i];
    return difference == 0;
}

static bool secure_boot_is_on(void)
{
    static EFI_GUID global_guid = EFI_GLOBAL_VARIABLE;
    UINT8 on = 0;
    UINTN bytes = sizeof on;
    return RT->GetVariable(L"SecureBoot", &global_guid, NULL, &bytes, &on) == EFI_SUCCESS && on;
}

bool pins_are_set(void)
{
    return pins.pinned;
}

void pins_verify(const struct blob *bundle, const struct blob *config)
{
    if (!pins.pinned && secure_boot_is_on())
        say("Shoal: WARNING: this loader accepts any bundle despite Secure Boot; sign it with `tools/pxe sign`");
    if (!pins.pinned)
        return;
    if (!matches(bundle->base, sizeof(struct bundle_header), pins.bundle_header))
        stop("shoal.img is not the bundle that the loader was signed with", "shoal.img", REMEDY);
    if (!matches(config->base, config->bytes, pins.config))
        stop("shoal.conf is not the configuration that the loader was signed with", "shoal.conf", REMEDY);
    say("Shoal: the bundle and the configuration match the signed loader");
}
