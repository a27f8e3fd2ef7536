/* Core files.
 *
 * 1. A process that wants one keeps a struct core_request at CORE_REQUEST_VA, and sets STOP_AT_CRASH.
 * 2. A fault or a crash signal that would end it then stops it, with that signal as its stop signal. It cannot
 * continue. The code in PROCESS_INFO is the kind of the fault, or 0.
 * 3. The process server starts CORE_PROGRAM, which reads the process and writes the file with that process's handles.
 * 4. When that program has ended, however it did, the server ends the process with the cause of step 2. */
#pragma once

#include <abi/open_files.h>
#include <abi/signal.h>

/* QUIT, ILL, TRAP, ABRT, FPE, BUS, SEGV, SYS, XCPU and XFSZ. */
#define CRASH_SIGNALS 0x3001d78ull
/* In the third set of PROCESS_ACTIONS. */
#define STOP_AT_CRASH SIGNAL_BIT(SIGNAL_KILL)
/* In the signal mask of the thread that crashed. */
#define MASK_OF_CRASH SIGNAL_BIT(SIGNAL_STOP)

static inline bool signal_is_crash(uint32_t number)
{
    return CRASH_SIGNALS & SIGNAL_BIT(number);
}

/* Its arguments are the pid, parent, group and session. STARTUP_EXTRA is the Process. Status 0: it wrote a file. */
#define CORE_PROGRAM "/lib/core"

/* With this option, process.collect adds CODE_DUMPED to the code of a child that has left a core file. */
#define WAIT_TELL_DUMPED 32u
#define CODE_DUMPED      0x10000u

#define CORE_REQUEST_VA     (PROCESS_PARTS_VA - 0x2000)
#define CORE_EXCLUSIONS_MAX 16384u

/* Addresses in the process. */
struct core_request {
    uint64_t limits, directory; /* as PART_LIMITS and PART_DIRECTORY */
    uint64_t user;              /* struct inherited_user */
    uint64_t descriptors;       /* as in struct shown_files */
    uint64_t settings;          /* struct core_settings */
};

struct core_range {
    uint64_t start, end;
};

struct core_settings {
    struct process_span auxiliary; /* the auxiliary vector of a Linux program */
    uint32_t forbidden, exclusion_count;
    struct core_range exclusions[CORE_EXCLUSIONS_MAX]; /* sorted, with gaps between them */
};
