/* Makes and checks the manifests of checkpoints. */
#include <base/crc32c.h>
#include <base/try.h>
#include <errno.h>
#include <fcntl.h>
#include <jobs/manifest.h>
#include <unistd.h>

static uint32_t checksum_of(const struct checkpoint_manifest *manifest)
{
    return crc32c(0, &manifest->members, manifest_bytes(manifest) - offsetof(struct checkpoint_manifest, members));
}

int manifest_collect(uint64_t task, uint64_t number, uint32_t members, struct checkpoint_manifest *manifest)
{
    if (members > SCHED_MEMBERS_MAX)
        return EINVAL;
    *manifest = (struct checkpoint_manifest){
        .magic = MANIFEST_MAGIC, .version = MANIFEST_VERSION, .members = members, .task = task, .number = number};
    for (uint32_t rank = 0; rank < members; rank++) {
        struct checkpoint_header header;
        TRY(checkpoint_header_read(task + rank, number, &header));
        manifest->images[rank] = header.checksum;
    }
    manifest->checksum = checksum_of(manifest);
    return 0;
}

static int read_manifest(uint64_t task, uint64_t number, struct checkpoint_manifest *manifest)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(task, number, MANIFEST_SUFFIX, path);
    const int fd = open(path, O_RDONLY);
    if (fd < 0)
        return errno;
    const ssize_t count = read(fd, manifest, sizeof *manifest);
    const int error = errno;
    close(fd);
    if (count < 0)
        return error;
    if ((size_t)count < offsetof(struct checkpoint_manifest, images) || manifest->magic != MANIFEST_MAGIC)
        return EBADMSG;
    if (manifest->version != MANIFEST_VERSION)
        return ENOTSUP;
    if ((size_t)count != manifest_bytes(manifest) || manifest->checksum != checksum_of(manifest))
        return EBADMSG;
    return 0;
}

int manifest_check(const struct checkpoint_header *image, uint32_t members)
{
    struct checkpoint_manifest manifest = {0};
    const uint64_t first = task_first_member(image->task), rank = image->task - first;
    TRY(read_manifest(first, image->number, &manifest));
    if (manifest.task != first || manifest.number != image->number || manifest.members != members || rank >= members)
        return EBADMSG;
    return manifest.images[rank] == image->checksum ? 0 : EBADMSG;
}
