/* Lists the machine's NICs and disk controllers as the firmware sees them, for the PXE server. */
#include "loader.h"

#include "enrol_wire.h"

#define CLASS_STORAGE 1
#define CLASS_NETWORK 2

static EFI_GUID pci_guid = EFI_PCI_IO_PROTOCOL_GUID;
static EFI_GUID block_guid = EFI_BLOCK_IO_PROTOCOL_GUID;

static bool is_behind(EFI_HANDLE device, EFI_HANDLE function)
{
    EFI_HANDLE nearest;
    EFI_DEVICE_PATH *path = device_path_of(device);
    return path && !EFI_ERROR(BS->LocateDevicePath(&pci_guid, &path, &nearest)) && nearest == function;
}

static bool has_disk(EFI_HANDLE controller)
{
    UINTN count;
    EFI_HANDLE *disks;
    bool found = false;
    if (EFI_ERROR(BS->LocateHandleBuffer(ByProtocol, &block_guid, NULL, &count, &disks)))
        return false;
    for (UINTN i = 0; i < count && !found; i++) {
        EFI_BLOCK_IO *disk;
        found = is_behind(disks[i], controller) &&
                !EFI_ERROR(BS->HandleProtocol(disks[i], &block_guid, (void **)&disk)) && disk->Media->MediaPresent &&
                !disk->Media->ReadOnly;
    }
    BS->FreePool(disks);
    return found;
}

static bool has_firmware_driver(EFI_HANDLE function)
{
    UINTN count;
    EFI_OPEN_PROTOCOL_INFORMATION_ENTRY *users;
    bool found = false;
    if (EFI_ERROR(BS->OpenProtocolInformation(function, &pci_guid, &users, &count)))
        return false;
    for (UINTN i = 0; i < count; i++)
        found = found || (users[i].Attributes & EFI_OPEN_PROTOCOL_BY_DRIVER);
    BS->FreePool(users);
    return found;
}

/* Most servers have an empty SATA controller beside the one with the disks, so the ids alone would mislead. */
static enum enrol_use use_of_controller(EFI_HANDLE controller)
{
    if (!has_disk(controller)) /* for a network boot, the firmware may not have looked for disks */
        BS->ConnectController(controller, NULL, NULL, TRUE);
    if (has_disk(controller))
        return ENROL_USED;
    return has_firmware_driver(controller) ? ENROL_EMPTY : ENROL_USE_UNKNOWN;
}

/* False: the function is neither a NIC nor a disk controller. */
static bool describe(const struct source *source, EFI_HANDLE function, struct enrol_device *out)
{
    EFI_PCI_IO_PROTOCOL *pci;
    UINT32 header[3]; /* ids; command and status; revision and class */
    if (EFI_ERROR(BS->HandleProtocol(function, &pci_guid, (void **)&pci)) ||
        EFI_ERROR(pci->Pci.Read(pci, EfiPciIoWidthUint32, 0, 3, header)))
        return false;
    *out = (struct enrol_device){
        .vendor = (UINT16)header[0],
        .device = (UINT16)(header[0] >> 16),
        .class_code = {(UINT8)(header[2] >> 24), (UINT8)(header[2] >> 16), (UINT8)(header[2] >> 8)},
    };
    if (out->class_code[0] == CLASS_STORAGE)
        out->use = use_of_controller(function);
    else if (out->class_code[0] == CLASS_NETWORK)
        out->use = is_behind(source->device, function) ? ENROL_USED : ENROL_USE_UNKNOWN;
    else
        return false;
    return true;
}

/* False: the inventory is full. */
static bool add_once(struct enrol_inventory *inventory, const struct enrol_device *device)
{
    for (UINTN i = 0; i < inventory->count; i++)
        if (CompareMem(&inventory->devices[i], device, sizeof *device) == 0)
            return true;
    if (inventory->count == ENROL_DEVICES_MAX)
        return false;
    inventory->devices[inventory->count++] = *device;
    return true;
}

bool inventory_take(const struct source *source, struct enrol_inventory *inventory)
{
    UINTN count;
    EFI_HANDLE *functions;
    EFI_STATUS status = BS->LocateHandleBuffer(ByProtocol, &pci_guid, NULL, &count, &functions);
    if (EFI_ERROR(status))
        return status == EFI_NOT_FOUND; /* Hyper-V has no PCI bus */
    bool complete = true;
    for (UINTN i = 0; i < count && complete; i++) {
        struct enrol_device device;
        if (describe(source, functions[i], &device))
            complete = add_once(inventory, &device);
    }
    BS->FreePool(functions);
    return complete;
}
