/* A member's mover waits for those of the other members. The job server takes each arrival to the scheduler
 * (user/servers/jobs/runner/moves/barriers.c). */
#include <errno.h>
#include <unistd.h>

#include "barriers.h"

void barrier_pass(enum barrier barrier, uint64_t value)
{
    const struct mover_arrival arrival = {.barrier = barrier, .value = value};
    const bool had_files = mover.has_files;
    uint8_t answer;
    if (!mover.members)
        return;
    if (barrier == BARRIER_SAVED) /* without an answer, the files may be those of a committed checkpoint */
        mover.has_files = false;
    if (write(STDOUT_FILENO, &arrival, sizeof arrival) != sizeof arrival || read(STDIN_FILENO, &answer, 1) != 1 ||
        answer == MOVER_OUTCOME_UNKNOWN)
        fail(MOVER_FAILED, "its job server has given no answer");
    if (answer == MOVER_GO_ON)
        return;
    mover.has_files = had_files;
    fail(MOVER_FAILED, "another member has given up");
}

void manifest_write(void)
{
    struct checkpoint_manifest manifest;
    int error = manifest_collect(mover.task, mover.number, mover.members, &manifest);
    if (error)
        fail_with_errno(error, "read the images of the other members");
    const int fd = file_create(mover.number, MANIFEST_SUFFIX);
    error = store_write_all(fd, &manifest, manifest_bytes(&manifest));
    if (!error && close(fd) != 0)
        error = errno;
    if (error)
        fail_with_errno(error, "write the checkpoint to " STORE_MOUNT);
}

void manifest_require(void)
{
    const int error = manifest_check(&mover.header, mover.members);
    if (error)
        fail_to_read(error, "the job's manifest");
}
