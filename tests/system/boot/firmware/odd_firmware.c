/* Starts \loader.efi as some firmware does, and OVMF does not: with five-level paging on, and placed above 4 GiB. */
#include <efi.h>
#include <efilib.h>

#include "handover/switch_paging.h"

#define PAGE        4096ull
#define FOUR_GIB    (1ull << 32)
#define CR4_LA57    0x1000ull
#define STACK_PAGES 64

static EFI_HANDLE self;
static UINT8 firmware_gdt[10];
static UINT64 firmware_cs, firmware_ss;

static UINT64 allocate(EFI_ALLOCATE_TYPE how, EFI_PHYSICAL_ADDRESS address, UINTN pages)
{
    EFI_STATUS status = BS->AllocatePages(how, EfiLoaderCode, pages, &address);
    if (EFI_ERROR(status))
        Print(L"firmware: no memory: %r\n", status);
    return address;
}

/* The loader relocates itself, so a copy of its image runs anywhere. */
static void start_loader_high(void)
{
    EFI_LOADED_IMAGE *loaded;
    EFI_HANDLE loader;
    UINT64 cr4;
    BS->HandleProtocol(self, &LoadedImageProtocol, (void **)&loaded);
    BS->LoadImage(FALSE, self, FileDevicePath(loaded->DeviceHandle, L"\\loader.efi"), NULL, 0, &loader);
    BS->HandleProtocol(loader, &LoadedImageProtocol, (void **)&loaded);
    UINT8 *copy = (UINT8 *)allocate(AllocateAddress, FOUR_GIB, loaded->ImageSize / PAGE + 1);
    CopyMem(copy, loaded->ImageBase, loaded->ImageSize);
    UINT32 pe_header = *(UINT32 *)(copy + 0x3c), entry = *(UINT32 *)(copy + pe_header + 0x28);
    __asm__ volatile("mov %%cr4, %0" : "=r"(cr4));
    Print(L"firmware: %d levels, loader at %ld GiB\n", cr4 & CR4_LA57 ? 5 : 4, (UINT64)copy >> 30);
    ((EFI_IMAGE_ENTRY_POINT)(void *)(copy + entry))(loader, ST);
}

static void with_five_levels(void)
{
    __asm__ volatile("lgdt %0; mov %k2, %%ss; mov %k2, %%ds; mov %k2, %%es\n"
                     "push %1; lea 1f(%%rip), %%rax; push %%rax; lretq; 1: sti"
                     :
                     : "m"(firmware_gdt), "r"(firmware_cs), "r"(firmware_ss)
                     : "rax", "memory");
    start_loader_high();
}

EFI_STATUS efi_main(EFI_HANDLE image, EFI_SYSTEM_TABLE *system_table)
{
    UINT64 cr3;
    InitializeLib(image, system_table);
    self = image;
    UINT64 *top = (UINT64 *)allocate(AllocateMaxAddress, FOUR_GIB - 1, 1 + STACK_PAGES);
    __asm__ volatile("sgdt %0; mov %%cs, %k1; mov %%ss, %k2; mov %%cr3, %3"
                     : "=m"(firmware_gdt), "=r"(firmware_cs), "=r"(firmware_ss), "=r"(cr3));
    ZeroMem(top, PAGE);
    top[0] = (cr3 & ~(PAGE - 1)) | 3;
    ((switch_paging_call *)(void *)switch_paging)(0, (UINT64)with_five_levels, (UINT64)top + (1 + STACK_PAGES) * PAGE,
                                                  (UINT64)top, CR4_LA57);
    return EFI_LOAD_ERROR;
}
