/* The end of a boot that cannot go on. ConOut reaches screen and serial line alike. */
#include "loader.h"

#include <base/format.h>

#define RESTART_S   30
#define TICKS_PER_S 10000000ull

void say(const char *text)
{
    Print(L"%a\n", text);
}

static bool restarts_unattended;

void stop_restarts_unattended(bool restarts)
{
    restarts_unattended = restarts;
}

static void wait_for_key_and_restart(void)
{
    UINTN index = 0;
    EFI_INPUT_KEY key;
    Print(L"Press a key to restart the machine.\n");
    ST->ConIn->Reset(ST->ConIn, FALSE);
    EFI_EVENT events[2] = {ST->ConIn->WaitForKey};
    bool timed = restarts_unattended && BS->CreateEvent(EVT_TIMER, 0, NULL, NULL, &events[1]) == EFI_SUCCESS &&
                 BS->SetTimer(events[1], TimerRelative, RESTART_S * TICKS_PER_S) == EFI_SUCCESS;
    if (timed)
        Print(L"It restarts by itself in %d seconds.\n", (UINTN)RESTART_S);
    while (index == 0 && ST->ConIn->ReadKeyStroke(ST->ConIn, &key) != EFI_SUCCESS)
        if (BS->WaitForEvent(timed ? 2 : 1, events, &index) != EFI_SUCCESS)
            BS->Stall(1000000);
    RT->ResetSystem(EfiResetCold, EFI_SUCCESS, 0, NULL);
}

void stop(const char *what, const char *where, const char *remedy)
{
    Print(L"\nShoal cannot start: %a\n  where: %a\n  to do: %a\n", what, where, remedy);
    for (;;)
        wait_for_key_and_restart();
}

void stop_status(const char *what, const char *where, EFI_STATUS status, const char *remedy)
{
    Print(L"\nfirmware says: %r", status);
    stop(what, where, remedy);
}

void stop_without_memory(UINT64 bytes)
{
    char what[80];
    base_format(what, sizeof what, "not enough memory below 4 GiB for %u KiB in one piece", (unsigned)(bytes >> 10));
    stop(what, "the firmware's memory map", "give the machine more memory");
}
