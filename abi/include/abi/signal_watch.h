/* Argument c of PROCESS_WATCH: what the Notification reports besides the end of the process. */
#pragma once

enum {
    WATCH_STOPS = 1,  /* each stop and continuation */
    WATCH_SIGNALS = 2 /* each signal that stays pending, as its SIGNAL_BIT if that is among the watch's bits */
};
