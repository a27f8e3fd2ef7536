/* Adds one image file to a store, for `import` and `build`. */
#include "command.h"

#include <control/images.h>
#include <os/startup.h>
#include <stdarg.h>

static const char *name;
static uint32_t store;
static char partial[IMAGE_PATH_MAX];

static void remove_partial(void)
{
    if (partial[0])
        (void)unlink(partial);
}

_Noreturn void adding_refuse(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fprintf(stderr, "image: %s was not added: ", name);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    exit(1);
}

void adding_check(int error)
{
    if (error)
        adding_refuse("%s", image_store_error(error));
}

void adding_begin(const char *image_name)
{
    name = image_name;
    store = os_account();
    if (!image_name_is_valid(name))
        errx(STATUS_USAGE,
             "'%s' is not a valid name: 1 to %u letters, digits, '.', '_', ':' and '-', first a letter or digit, and "
             "not 'none'",
             name, IMAGE_NAME_MAX);
    const char *mark = strchr(name, IMAGE_GROUP_MARK);
    if (mark && !image_group_store(os_account(), name, &store))
        adding_refuse("you are not in a group named %s; see `access group list`", mark + 1);
}

/* An account cannot create a store itself. */
static int request_store(void)
{
    const err_t failure = image_own_store_make(store);
    if (failure == E_FULL)
        return ENOSPC;
    if (failure)
        adding_refuse("%s", mount_error(failure));
    return image_store_check(store);
}

/* Only this store, so that a lock in a group's store stalls nothing else. */
static void sweep(const char *released)
{
    struct control c;
    control_open(&c, os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER);
    (void)control_images_sweep_store(&c, store, released);
    control_close(&c);
}

uint32_t adding_make_store(void)
{
    sweep(NULL); /* a replaced image may still take space */
    adding_check(os_account() ? request_store() : image_store_make(store));
    return store;
}

int adding_create(void)
{
    atexit(remove_partial);
    const int out = image_partial_create(store, partial);
    adding_check(out < 0 ? errno : 0);
    return out;
}

void adding_write(int out, const void *from, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        const ssize_t count = write(out, (const char *)from + done, bytes - done);
        if (count <= 0)
            adding_check(count ? errno : ENOSPC);
        done += (size_t)count;
    }
}

void adding_finish(int out, const struct image_header *header, const char *base_hash)
{
    image_hash hash;
    image_hash_text(header, hash);
    adding_check(fsync(out) != 0 ? errno : image_publish(store, partial, hash, name));
    partial[0] = 0;
    sweep(base_hash); /* what had the name before */
    printf("added %s: %.12s, %.1f MiB\n", name, hash, (double)header->file_bytes / (1 << 20));
}
