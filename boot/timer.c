/* Deadlines for polling loops. */
#include "loader.h"

#define TICKS_PER_MS 10000ull

EFI_EVENT timer_start(UINT64 ms)
{
    EFI_EVENT timer = NULL;
    EFI_STATUS status = BS->CreateEvent(EVT_TIMER, 0, NULL, NULL, &timer);
    if (!EFI_ERROR(status))
        status = BS->SetTimer(timer, TimerRelative, ms * TICKS_PER_MS);
    if (EFI_ERROR(status))
        stop_status("the firmware provides no timer", "SetTimer", status, "report this firmware");
    return timer;
}

bool timer_expired(EFI_EVENT timer)
{
    return BS->CheckEvent(timer) == EFI_SUCCESS;
}
