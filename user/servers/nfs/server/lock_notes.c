/* The notes of locked files (client/locks.c, rule 6), as keys of the cluster. mounts/lock_notes.h has their format. */
#include <base/saved_text.h>
#include <mounts/lock_notes.h>
#include <os/service.h>
#include <shoal/keys.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "server.h"

#define CALL_MS 2000u /* a program waits for its note */

static char prefix[LOCK_NOTES_PREFIX_BYTES];

static const char *key_of(const void *handle, uint32_t handle_bytes, char key_out[SHOAL_KEY_MAX + 1])
{
    (void)peers_handle_digits(handle, handle_bytes, stpcpy(key_out, prefix));
    return key_out;
}

bool host_note_locked(const void *handle, uint32_t handle_bytes, const struct payer *payer)
{
    char key[SHOAL_KEY_MAX + 1], value[sizeof "4294967295"];
    const int bytes = snprintf(value, sizeof value, "%u", (unsigned)payer->user);
    return peers_may_add_key(payer) &&
           !shoal_put(shoal_cluster(), os_deadline_ms(CALL_MS), key_of(handle, handle_bytes, key), value, (size_t)bytes,
                      SHOAL_ANY_REVISION, NULL);
}

static bool drop(const char *key)
{
    const err_t err = shoal_delete(shoal_cluster(), os_deadline_ms(CALL_MS), key, SHOAL_ANY_REVISION);
    return !err || err == E_NOT_FOUND;
}

bool host_drop_note(const void *handle, uint32_t handle_bytes)
{
    char key[SHOAL_KEY_MAX + 1];
    return drop(key_of(handle, handle_bytes, key));
}

/* With the global mutex. E_AGAIN: it may succeed later. */
static err_t adopt_file(const nfs_fh3 *handle, uint32_t user)
{
    const struct identity *who;
    if (mount_await() || site_identity(user, &who))
        return E_AGAIN;
    const err_t err = locks_adopt(handle, who, user);
    return err == E_NO_MEMORY ? E_AGAIN : err;
}

/* Returns whether the note needs nothing more from this thread. That of a file which is gone is dropped. */
static bool adopt(const char *key)
{
    char handle[NFS3_FHSIZE], value[sizeof "4294967295"] = "";
    const char *digits = key + strlen(prefix);
    const uint32_t handle_bytes = (uint32_t)strlen(digits) / 2;
    err_t err = shoal_get(shoal_cluster(), os_deadline_ms(CALL_MS), key, value, sizeof value - 1, NULL, NULL);
    if (err && err != E_TOO_LONG)
        return err == E_NOT_FOUND;
    if (err || handle_bytes > sizeof handle || !saved_hex(digits, strlen(digits), (uint8_t *)handle, handle_bytes) ||
        the_mount.arbiter != &lock_manager)
        return drop(key);
    client_enter();
    err = adopt_file(&(nfs_fh3){{handle_bytes, handle}}, (uint32_t)strtoul(value, NULL, 10));
    client_leave();
    return !err || (err != E_AGAIN && drop(key));
}

static void adopting_thread(void *unused)
{
    struct shoal_keys keys;
    struct shoal_key key;
    (void)shoal_keys_begin(&keys, shoal_cluster(), prefix);
    for (;;) {
        const err_t err = shoal_keys_next(&keys, os_deadline_ms(CALL_MS), &key);
        if (err == E_NOT_FOUND)
            return;
        while (!err && !adopt(key.name))
            sleep(1);
        if (err)
            sleep(1);
    }
}

bool lock_notes_start(uint32_t node)
{
    snprintf(prefix, sizeof prefix, LOCK_NOTES_OF_MOUNT, (unsigned)node, (unsigned)the_record->number);
    return host_start_thread(adopting_thread, NULL);
}
