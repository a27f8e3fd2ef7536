#include <images/settings.h>

#include <abi/mounts.h>
#include <base/try.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int image_read_at(int fd, uint64_t offset, void *to, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        const ssize_t count = pread(fd, (char *)to + done, bytes - done, (off_t)(offset + done));
        if (count <= 0)
            return count ? errno : EBADMSG;
        done += (size_t)count;
    }
    return 0;
}

static int read_from(int fd, struct image_settings *settings)
{
    struct image_header header;
    TRY(image_read_at(fd, 0, &header, sizeof header));
    if (header.config_bytes > IMAGE_CONFIG_BYTES_MAX)
        return EBADMSG;
    *settings = (struct image_settings){calloc(1, header.config_bytes + 1), header.config_bytes};
    if (!settings->text)
        return ENOMEM;
    return image_read_at(fd, sizeof header, settings->text, settings->bytes);
}

int image_settings_read(uint32_t user, const char *hash, struct image_settings *settings_out)
{
    uint32_t store;
    *settings_out = (struct image_settings){0};
    TRY(image_locate(user, hash, &store));
    const int fd = image_open(store, hash);
    if (fd < 0)
        return errno;
    const int error = read_from(fd, settings_out);
    close(fd);
    return error;
}

char *image_setting(const struct image_settings *settings, enum image_item kind, const char *item)
{
    char *text = settings->text;
    for (size_t at = item ? (size_t)(item - text) + strlen(item) + 1 : 0; at < settings->bytes;
         at += strlen(text + at) + 1)
        if (text[at] == (char)kind)
            return text + at + 1;
    return NULL;
}

bool image_declares_data(const struct image_settings *settings)
{
    for (const char *path = NULL;;) {
        path = image_setting(settings, IMAGE_VOLUME, path);
        if (!path)
            break;
        if (strcmp(path, MOUNT_DATA) == 0)
            return true;
    }
    return false;
}

bool image_has_entry_point(const struct image_settings *settings)
{
    const char *first = image_setting(settings, IMAGE_ENTRY_POINT, NULL);
    return first && (first[0] || image_setting(settings, IMAGE_ENTRY_POINT, first));
}

bool image_chooses_program(const struct image_settings *settings, bool has_words)
{
    return image_has_entry_point(settings) || (!has_words && image_setting(settings, IMAGE_COMMAND, NULL));
}

bool image_path_is_temporary(const char *path)
{
    static const char *const places[] = {"/tmp", "/var/tmp", "/run", "/var/run", "/var/lock"};
    for (size_t i = 0; i < sizeof places / sizeof *places; i++)
        if (sched_path_is_under(path, places[i]))
            return true;
    return false;
}

static bool can_be_mounted(const char *path)
{
    return !image_path_is_temporary(path) && !sched_volume_check_target(path);
}

static bool is_in_other_volume(const struct image_settings *settings, const char *path)
{
    for (const char *other = image_setting(settings, IMAGE_VOLUME, NULL); other;
         other = image_setting(settings, IMAGE_VOLUME, other))
        if (strlen(other) < strlen(path) && sched_path_is_under(path, other) && can_be_mounted(other))
            return true;
    return false;
}

const char *image_next_own_volume(const struct image_settings *settings, const struct sched_volume *given,
                                  uint32_t count, const char *path)
{
    for (path = image_setting(settings, IMAGE_VOLUME, path); path; path = image_setting(settings, IMAGE_VOLUME, path)) {
        if (!can_be_mounted(path) || is_in_other_volume(settings, path))
            continue;
        bool is_given = false, hides_data = false;
        for (uint32_t i = 0; i < count; i++) {
            is_given |= sched_path_is_under(path, given[i].target);
            hides_data |= sched_path_is_under(given[i].target, MOUNT_DATA) && !image_declares_data(settings);
        }
        if (!is_given && (hides_data || !sched_path_is_under(path, MOUNT_DATA)))
            return path;
    }
    return NULL;
}
