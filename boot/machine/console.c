/* Finds the serial port on which the firmware has its console. Many servers name it in no SPCR table. */
#include "loader.h"

enum { COM1 = 0x3f8, COM2 = 0x2f8, MODEM_CONTROL = 4, LOOPBACK = 0x10 };

static UINT8 read_modem_control(UINT16 port)
{
    UINT8 value;
    __asm__ volatile("inb %1, %0" : "=a"(value) : "Nd"((UINT16)(port + MODEM_CONTROL)));
    return value;
}

static void write_modem_control(UINT16 port, UINT8 value)
{
    __asm__ volatile("outb %0, %1" : : "a"(value), "Nd"((UINT16)(port + MODEM_CONTROL)));
}

static bool reports_loopback(SERIAL_IO_INTERFACE *serial)
{
    UINT32 control;
    return !EFI_ERROR(serial->GetControl(serial, &control)) && control & EFI_SERIAL_HARDWARE_LOOPBACK_ENABLE;
}

/* Device paths number the ports from 0 or from 1, so this changes a bit of the port and asks the firmware's driver. */
static bool drives(SERIAL_IO_INTERFACE *serial, UINT16 port)
{
    if (reports_loopback(serial))
        return false;
    const EFI_TPL before = BS->RaiseTPL(TPL_NOTIFY); /* the firmware's terminal polls the port */
    const UINT8 kept = read_modem_control(port);
    write_modem_control(port, kept | LOOPBACK);
    const bool has_noticed = reports_loopback(serial);
    write_modem_control(port, kept);
    BS->RestoreTPL(before);
    return has_noticed;
}

static bool is_among(EFI_DEVICE_PATH *consoles, UINT16 port)
{
    while (consoles) {
        UINTN bytes;
        EFI_HANDLE device;
        SERIAL_IO_INTERFACE *serial;
        EFI_DEVICE_PATH *path = DevicePathInstance(&consoles, &bytes);
        if (!EFI_ERROR(BS->LocateDevicePath(&SerialIoProtocol, &path, &device)) &&
            !EFI_ERROR(BS->HandleProtocol(device, &SerialIoProtocol, (void **)&serial)) && drives(serial, port))
            return true;
    }
    return false;
}

UINT16 console_find_port(void)
{
    EFI_DEVICE_PATH *consoles = LibGetVariable(L"ConOut", &EfiGlobalVariable);
    if (is_among(consoles, COM1))
        return COM1;
    return is_among(consoles, COM2) ? COM2 : 0;
}
