/* What the boot device's UEFI device path says about the network. */
#include "loader.h"

static EFI_GUID device_path_guid = DEVICE_PATH_PROTOCOL;

EFI_DEVICE_PATH *device_path_of(EFI_HANDLE device)
{
    EFI_DEVICE_PATH *path;
    return EFI_ERROR(BS->HandleProtocol(device, &device_path_guid, (void **)&path)) ? NULL : path;
}

const UINT8 *device_path_find(EFI_HANDLE device, enum path_node kind, UINTN least_bytes, UINTN *bytes_out)
{
    for (EFI_DEVICE_PATH *node = device_path_of(device); node && !IsDevicePathEnd(node);
         node = NextDevicePathNode(node)) {
        UINTN length = (UINTN)DevicePathNodeLength(node);
        if (length < sizeof *node)
            break;
        *bytes_out = length - sizeof *node;
        if (DevicePathType(node) == MESSAGING_DEVICE_PATH && DevicePathSubType(node) == kind &&
            *bytes_out >= least_bytes)
            return (const UINT8 *)(node + 1);
    }
    return NULL;
}
