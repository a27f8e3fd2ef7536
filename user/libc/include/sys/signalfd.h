/* Reading signals from a descriptor. */
#pragma once

#include <signal.h>
#include <stdint.h>
#include <sys/_default_fcntl.h>

#define SFD_NONBLOCK _FNONBLOCK
#define SFD_CLOEXEC  _FNOINHERIT

struct signalfd_siginfo {
    uint32_t ssi_signo;
    int32_t ssi_errno, ssi_code;
    uint32_t ssi_pid, ssi_uid;
    int32_t ssi_fd;
    uint32_t ssi_tid, ssi_band, ssi_overrun, ssi_trapno;
    int32_t ssi_status, ssi_int;
    uint64_t ssi_ptr, ssi_utime, ssi_stime, ssi_addr;
    uint64_t __reserved[5], __detail;
};

int signalfd(int fd, const sigset_t *set, int flags);
