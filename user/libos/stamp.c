/* Checks the stamp of a program; see os/stamp.h. */
#include <abi/version.h>
#include <base/elf.h>
#include <base/mem.h>
#include <os/stamp.h>

/* Its segment has so many bytes before the entry point, and from there on. Releases up to 0.8 made no stamps. */
static const char *refusal_at(const uint8_t *entry, uint64_t before, uint64_t after)
{
    static const uint8_t entry_up_to_0_6[] = {0x31, 0xed, 0x48,
                                              0x83, 0xe4, 0xf0}; /* xorl %ebp, %ebp; andq $-16, %rsp */
    if (after >= sizeof entry_up_to_0_6 && memcmp(entry, entry_up_to_0_6, sizeof entry_up_to_0_6) == 0)
        return "built for Shoal 0.6 or earlier; rebuild it";
    struct program_stamp stamp;
    if (before < sizeof stamp)
        return NULL;
    memcpy(&stamp, entry - sizeof stamp, sizeof stamp);
    if (stamp.magic != STAMP_MAGIC || stamp.abi == SHOAL_ABI_VERSION)
        return NULL;
    if (stamp.refusal[sizeof stamp.refusal - 1])
        return "its stamp is damaged; rebuild it";
    return (const char *)entry - sizeof stamp.refusal;
}

const char *os_stamp_refusal(const void *image, uint64_t bytes)
{
    struct elf_plan plan;
    if (elf_plan(image, bytes, &plan, NULL) != E_OK)
        return NULL;
    for (const struct elf_segment *s = plan.segments; s < plan.segments + plan.count; s++) {
        const uint64_t before = plan.entry - s->address;
        if (before < s->file_bytes)
            return refusal_at((const uint8_t *)image + s->file_offset + before, before, s->file_bytes - before);
    }
    return NULL;
}
