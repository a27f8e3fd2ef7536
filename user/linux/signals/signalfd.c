/* signalfd. Its records have the same layout on both sides, but other numbers. */
#include <string.h>
#include <sys/signalfd.h>

#include "../files/files.h"

LINUX_CALL(signalfd4, int fd, const uint64_t *mask, size_t mask_bytes, int flags)
{
    return result(shoal_signalfd(fd, guest_signal_set(mask, mask_bytes), descriptor_flags(flags)));
}

LINUX_CALL(signalfd, int fd, const uint64_t *mask, size_t mask_bytes)
{
    return linux_signalfd4(fd, mask, mask_bytes, 0);
}

long signalfd_translate(int fd, void *data, long bytes)
{
    struct signalfd_siginfo record;
    if (bytes <= 0 || (size_t)bytes % sizeof record || !shoal_is_signalfd(fd))
        return bytes;
    for (char *at = data; at < (char *)data + bytes; at += sizeof record) {
        memcpy(&record, at, sizeof record);
        const struct linux_siginfo info = signal_describe_linux((int)record.ssi_signo, record.__detail);
        record.ssi_signo = (uint32_t)info.number;
        record.ssi_code = info.code;
        record.ssi_status = info.code > 0 ? info.status : 0;
        if (signal_is_own(record.__detail) && signal_own_reason(record.__detail) == SIGNAL_OWN_INPUT)
            record = (struct signalfd_siginfo){.ssi_signo = record.ssi_signo,
                                               .ssi_code = info.code,
                                               .ssi_fd = info.poll.fd,
                                               .ssi_band = (uint32_t)info.poll.band};
        record.__detail = 0;
        memcpy(at, &record, sizeof record);
    }
    return bytes;
}
