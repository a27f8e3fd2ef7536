/* Starts \loader.efi as some servers do, and OVMF does not: with the console on COM2 alone, and with faulty memory. */
#include <efi.h>
#include <efilib.h>

enum { FAULTY_PAGES = 16 * 256, COM2_UID = 1 };

static bool is_com2(EFI_DEVICE_PATH *node)
{
    for (; !IsDevicePathEndType(node); node = NextDevicePathNode(node)) {
        const ACPI_HID_DEVICE_PATH *acpi = (const void *)node;
        if (DevicePathType(node) == ACPI_DEVICE_PATH && acpi->HID == EISA_PNP_ID(0x501))
            return acpi->UID == COM2_UID;
    }
    return false;
}

static void keep_only_com2(void)
{
    enum { ATTRIBUTES = EFI_VARIABLE_NON_VOLATILE | EFI_VARIABLE_BOOTSERVICE_ACCESS | EFI_VARIABLE_RUNTIME_ACCESS };
    EFI_HANDLE *ports;
    UINTN count = 0;
    BS->LocateHandleBuffer(ByProtocol, &SerialIoProtocol, NULL, &count, &ports);
    for (UINTN i = 0; i < count; i++) {
        EFI_DEVICE_PATH *path = DevicePathFromHandle(ports[i]);
        if (path && is_com2(path))
            Print(L"firmware: console on COM2: %r\n",
                  RT->SetVariable(L"ConOut", &EfiGlobalVariable, ATTRIBUTES, DevicePathSize(path), path));
    }
}

EFI_STATUS efi_main(EFI_HANDLE image, EFI_SYSTEM_TABLE *system_table)
{
    EFI_LOADED_IMAGE *loaded;
    EFI_HANDLE loader;
    EFI_PHYSICAL_ADDRESS faulty;
    InitializeLib(image, system_table);
    keep_only_com2();
    BS->AllocatePages(AllocateAnyPages, EfiUnusableMemory, FAULTY_PAGES, &faulty);
    BS->HandleProtocol(image, &LoadedImageProtocol, (void **)&loaded);
    BS->LoadImage(FALSE, image, FileDevicePath(loaded->DeviceHandle, L"\\loader.efi"), NULL, 0, &loader);
    return BS->StartImage(loader, NULL, NULL);
}
