/* Time zones. The input is read as a TZif file, and as a pack of them. musl's code then converts times with whatever
 * libc has accepted. The rule at the end of a file has the syntax of TZ. */
#include "time/zone.c" // NOLINT(bugprone-suspicious-include): read_packed is static

#include "fuzz.h"

static void convert_in(const char *zone)
{
    static const long long times[] = {-(1ll << 40), -2000000000, 0, 1000000000, 1720000000, 4000000000, 1ll << 40};
    setenv("TZ", zone, 1);
    for (size_t i = 0; i < 2 * sizeof times / sizeof times[0]; i++) {
        long offset, other_offset;
        const char *name;
        int summer;
        __secs_to_zone(times[i / 2], (int)(i % 2), &summer, &offset, &other_offset, &name);
        MUST(!*name || (name >= names && name + strlen(name) < names + sizeof names - 1));
        MUST(*zone || (offset == 0 && !summer && strcmp(name, "UTC") == 0));
    }
}

// clang-format off
void *libc_malloc(size_t bytes) { return malloc(bytes); }
void libc_free(void *block) { free(block); }
void library_state_lock(void) {}
void library_state_unlock(void) {}
handle_t shoal_root(void) { return HANDLE_NONE; }
// clang-format on

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    size_t zone_bytes;
    memset(names, 0, sizeof names);
    convert_in(""); /* musl reads a file again only after TZ has changed */
    fuzz_file_write(data, bytes);
    convert_in(fuzz_file_path);

    const int fd = open(fuzz_file_path, O_RDONLY);
    void *packed = read_packed(fd, "Zone", &zone_bytes);
    MUST(!packed || zone_bytes <= bytes);
    free(packed);
    close(fd);
    return 0;
}
