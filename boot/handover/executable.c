/* The loader declares itself NX-compatible, so the firmware may give it only memory that cannot be executed. */
#include "loader.h"

#define MEMORY_NO_EXECUTE 0x4000ull
#define MEMORY_READ_ONLY  0x20000ull

/* EFI_MEMORY_ATTRIBUTE_PROTOCOL of UEFI 2.10. */
struct memory_attributes {
    void *get;
    EFI_STATUS(EFIAPI *set)(struct memory_attributes *self, EFI_PHYSICAL_ADDRESS base, UINT64 bytes, UINT64 bits);
    EFI_STATUS(EFIAPI *clear)(struct memory_attributes *self, EFI_PHYSICAL_ADDRESS base, UINT64 bytes, UINT64 bits);
};

static EFI_GUID memory_attributes_guid = {0xf4560cf6, 0x40ec, 0x4b4a, {0xa1, 0x92, 0xbf, 0x1d, 0x57, 0xd0, 0xb1, 0x89}};

void *executable_copy(const void *code, UINT64 bytes)
{
    struct memory_attributes *attributes;
    const UINT64 room = (bytes + PAGE - 1) / PAGE * PAGE;
    void *copy = pages_below_4g(room, EfiLoaderCode);
    CopyMem(copy, (void *)code, bytes);
    if (EFI_ERROR(BS->LocateProtocol(&memory_attributes_guid, NULL, (void **)&attributes)))
        return copy; /* such firmware leaves EfiLoaderCode executable */
    EFI_STATUS status = attributes->set(attributes, (UINT64)copy, room, MEMORY_READ_ONLY);
    if (!EFI_ERROR(status))
        status = attributes->clear(attributes, (UINT64)copy, room, MEMORY_NO_EXECUTE);
    if (EFI_ERROR(status)) /* the page may be executable all the same */
        say("warning: the firmware refuses to make a page executable; if the boot stops here, that is the cause\n");
    return copy;
}
