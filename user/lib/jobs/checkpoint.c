/* The files of checkpoints: their names, their headers, and their removal. */
#include <base/crc32c.h>
#include <errno.h>
#include <fcntl.h>
#include <jobs/checkpoint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void checkpoint_path(uint64_t task, uint64_t number, const char *suffix, char path[STORE_PATH_MAX])
{
    const int used = snprintf(path, STORE_PATH_MAX, CHECKPOINT_ROOT "/%llx", (unsigned long long)task);
    if (suffix)
        snprintf(path + used, STORE_PATH_MAX - (size_t)used, "/%llx%s", (unsigned long long)number, suffix);
}

uint32_t checkpoint_header_checksum(const struct checkpoint_header *header)
{
    return crc32c(0, &header->body_checksum, sizeof *header - offsetof(struct checkpoint_header, body_checksum));
}

int checkpoint_header_read(uint64_t task, uint64_t number, struct checkpoint_header *header)
{
    char path[STORE_PATH_MAX];
    checkpoint_path(task, number, IMAGE_SUFFIX, path);
    const int fd = open(path, O_RDONLY);
    const ssize_t count = fd < 0 ? -1 : read(fd, header, sizeof *header);
    const int error = count < 0 ? errno : 0;
    close(fd);
    if (error)
        return error;
    if (count != sizeof *header || header->magic != CHECKPOINT_MAGIC)
        return EBADMSG;
    if (header->version < 1 || header->version > CHECKPOINT_MEMBERS)
        return ENOTSUP;
    const bool valid = header->checksum == checkpoint_header_checksum(header) && header->task == task &&
                       header->number == number && header->pack_count <= CHECKPOINT_PACKS;
    return valid ? 0 : EBADMSG;
}

int checkpoint_discard(uint64_t task, uint64_t number, uint64_t instead)
{
    char path[STORE_PATH_MAX];
    struct checkpoint_header header;
    const int error = checkpoint_header_read(task, instead, &header);
    checkpoint_path(task, number, IMAGE_SUFFIX, path);
    if (error)
        return error;
    return unlink(path) != 0 && errno != ENOENT ? errno : 0;
}

static uint64_t number_of(const char *path, const char **suffix_out)
{
    return strtoull(strrchr(path, '/') + 1, (char **)suffix_out, 16);
}

/* `kept` is the newest header and the one before it. */
static bool is_needed(const char *path, void *context)
{
    const struct checkpoint_header *kept = context;
    const char *suffix;
    const uint64_t number = number_of(path, &suffix);
    if (strcmp(suffix, LOCKS_SUFFIX) == 0)
        return false;
    if (number >= kept[0].number || number == kept[1].number)
        return true;
    if (strcmp(suffix, CHANGES_SUFFIX) == 0 || strcmp(suffix, REMOVED_SUFFIX) == 0 ||
        strcmp(suffix, JOURNAL_SUFFIX) == 0)
        return kept[1].number && number > kept[1].number;
    for (const struct checkpoint_header *h = kept; h < kept + 2 && strcmp(suffix, PAGES_SUFFIX) == 0; h++)
        for (uint32_t i = 0; i < h->pack_count; i++)
            if (h->packs[i] == number)
                return true;
    return false;
}

int checkpoint_collect(uint64_t task, uint64_t newest, uint64_t previous)
{
    char directory[STORE_PATH_MAX];
    struct checkpoint_header kept[2] = {0};
    int error = checkpoint_header_read(task, newest, &kept[0]);
    if (!error && previous)
        error = checkpoint_header_read(task, previous, &kept[1]);
    checkpoint_path(task, 0, NULL, directory);
    if (error)
        return error;
    return store_sweep(directory, is_needed, kept);
}

static bool holds_nothing(const char *path, void *may_return)
{
    const char *suffix;
    (void)number_of(path, &suffix);
    return strcmp(suffix, LOCKS_SUFFIX) != 0 && (*(const bool *)may_return || strcmp(suffix, OPEN_SUFFIX) != 0);
}

int checkpoint_release(uint64_t task, bool may_return)
{
    char directory[STORE_PATH_MAX];
    checkpoint_path(task, 0, NULL, directory);
    return store_sweep(directory, holds_nothing, &may_return);
}

static bool is_later(const char *path, void *allocation)
{
    return checkpoint_allocation(number_of(path, NULL)) > *(uint32_t *)allocation;
}

static int remove_up_to(const char *directory, uint32_t allocation)
{
    const int error = store_sweep(directory, is_later, &allocation);
    if (!error)
        (void)rmdir(directory); /* it stays if the task has run again */
    return error;
}

int checkpoint_remove(uint64_t task, uint32_t allocation)
{
    char directory[STORE_PATH_MAX];
    checkpoint_path(task, 0, NULL, directory);
    return remove_up_to(directory, allocation);
}

struct sweep {
    uint32_t (*unused_up_to)(uint64_t task);
};

static int sweep_task(const char *directory, void *context)
{
    uint32_t allocation = ((const struct sweep *)context)->unused_up_to(number_of(directory, NULL));
    return allocation ? remove_up_to(directory, allocation) : 0;
}

int checkpoint_sweep(uint32_t (*unused_up_to)(uint64_t task))
{
    return store_each_entry(CHECKPOINT_ROOT, sweep_task, &(struct sweep){unused_up_to});
}
