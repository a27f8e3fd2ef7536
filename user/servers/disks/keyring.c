#include "keyring.h"

#include "selection.h"

#include <base/format.h>
#include <idl/cluster.h>
#include <os/service.h>
#include <os/startup.h>
#include <seal/primitives.h>
#include <string.h>
#include <xts/xts.h>

#define CLUSTER      os_startup_handle(STARTUP_CLUSTER), os_deadline_ms(ANSWER_MS)
#define ANY_REVISION UINT64_MAX
#define NO_KEY_YET   1u /* for cluster.disk_keys, where 0 would say that there are no encrypted disks */

enum { ANSWER_MS = 5000, CHAIN_MAX = 4096 /* rotations; it also ends a cycle */ };
enum { UPDATE_MS = 20000, LOCKED_MS = 10000, FAILED_MS = 60000 };

static struct disk_keys keys;
static uint64_t on_disks = NO_KEY_YET;

/* ---- the chain of earlier keys ---- */

struct link_name {
    char text[48];
};

static struct link_name link_name(uint64_t id)
{
    struct link_name name;
    base_format(name.text, sizeof name.text, ".shoal/disks/earlier/%016llx", (unsigned long long)id);
    return name;
}

/* A link is a slot that holds the disk key with this id, under the key that followed it. */
static bool read_link(uint64_t id, struct key_slot *out)
{
    uint32_t bytes;
    return cluster_get_local(CLUSTER, link_name(id).text, NULL, out, sizeof *out, &bytes) == E_OK &&
           bytes == sizeof *out;
}

static bool store_link(const struct disk_key *earlier, const struct disk_key *later)
{
    struct key_slot link;
    if (read_link(earlier->id, &link) && link.id == later->id)
        return true;
    key_slot_seal(&link, later, earlier->secret, sizeof earlier->secret);
    return cluster_put(CLUSTER, ANY_REVISION, link_name(earlier->id).text, &link, sizeof link, NULL) == E_OK;
}

/* The link on the way from the key `id` that is sealed under the key `later`. */
static bool find_link(uint64_t id, uint64_t later, struct key_slot *out, uint64_t *earlier_out)
{
    for (uint32_t steps = 0; steps < CHAIN_MAX && read_link(id, out); steps++, id = out->id) {
        *earlier_out = id;
        if (out->id == later)
            return true;
    }
    return false;
}

bool disk_key_find_earlier(const struct disk_keys *from, uint64_t id, struct disk_key *out)
{
    for (uint32_t i = 0; from->valid_id && i < from->count; i++) {
        struct key_slot link;
        uint64_t earlier;
        *out = from->held[i];
        while (out->id != id && find_link(id, out->id, &link, &earlier) &&
               key_slot_open(&link, out, out->secret, sizeof out->secret))
            out->id = earlier;
        if (out->id == id)
            return true;
    }
    return false;
}

/* ---- the partitions ---- */

bool keyring_is_needed(void)
{
    EACH_DISK (d) {
        if (disk_is_selected(d) &&
            (d->volume.gpt.is_encrypted[DISK_ROLE_LOG] || d->volume.gpt.is_encrypted[DISK_ROLE_DATA]))
            return true;
    }
    return selection_encrypts();
}

bool keyring_has_keys(void)
{
    return keys.boot.id != 0;
}

bool keyring_has_only_boot_key(void)
{
    return keys.count == 1 && keys.held[0].id == keys.boot.id;
}

bool keyring_suits_next_boot(void)
{
    return keys.valid_id && disk_keys_find(&keys, keys.boot.id);
}

/* Returns whether they have changed. What the cluster has confirmed stays so while the node's keys stay, since each
 * election would otherwise make all headers be read again. */
static bool fetch_keys(void)
{
    struct disk_keys now;
    uint32_t bytes;
    if (cluster_disk_keys(CLUSTER, keyring_is_needed() ? on_disks : 0, &now, sizeof now, &bytes) != E_OK)
        return false;
    if (!now.valid_id && memcmp(now.held, keys.held, sizeof now.held) == 0)
        now.valid_id = keys.valid_id;
    const bool differ = memcmp(&now, &keys, sizeof now) != 0;
    keys = now;
    seal_wipe(&now, sizeof now);
    return differ;
}

/* A disk that stalls holds up this server, so it gets little time, and few attempts. */
static err_t update_disk(struct disk *disk, bool is_all_due)
{
    struct volume *v = &disk->volume;
    const bool is_rested = os_deadline_ms(0) >= disk->retry_keys_at;
    err_t err = E_OK;
    static const enum disk_role log_last[] = {DISK_ROLE_DATA, DISK_ROLE_LOG};
    for (uint32_t i = 0; i < DISK_ROLES; i++) {
        const enum disk_role role = log_last[i];
        struct partition *p = &v->partitions[role];
        const bool is_stuck = p->state == PARTITION_LOCKED || p->state == PARTITION_DAMAGED;
        const bool is_due = is_all_due || (is_rested && (!p->is_current || is_stuck));
        if (p->state <= PARTITION_CLEAR || !is_due)
            continue;
        v->medium.deadline = os_deadline_ms(UPDATE_MS);
        if (partition_update(p, &v->medium, v->gpt.partitions[role], &keys) != E_OK)
            err = E_IO;
        v->medium.deadline = 0;
        if (err != E_OK)
            disk->retry_keys_at = os_deadline_ms(FAILED_MS);
        else if (p->state == PARTITION_LOCKED || p->state == PARTITION_DAMAGED)
            disk->retry_keys_at = os_deadline_ms(LOCKED_MS);
    }
    return err;
}

const struct disk *keyring_update(void)
{
    const bool have_changed = fetch_keys();
    const struct disk *failed = NULL;
    if (!keyring_has_keys() || !xts_is_supported())
        return NULL;
    for (uint32_t with_log = 0; with_log <= 1; with_log++) { /* rule 3 */
        EACH_DISK (d) {
            const bool has_log = d->volume.partitions[DISK_ROLE_LOG].state != PARTITION_NONE;
            if (has_log == with_log && disk_is_selected(d) && update_disk(d, have_changed) != E_OK)
                failed = d;
        }
    }
    return failed;
}

static bool has_stale_log(void)
{
    EACH_DISK (d) {
        const struct partition *log = &d->volume.partitions[DISK_ROLE_LOG];
        if (disk_is_selected(d) && log->state == PARTITION_ENCRYPTED && !log->is_current)
            return true;
    }
    return false;
}

void keyring_confirm(void)
{
    struct disk_keys unused;
    uint32_t bytes;
    if (!keys.count || !keys.valid_id || on_disks == keys.held[keys.count - 1].id || !keyring_is_needed())
        return;
    if (has_stale_log())
        return;
    if (keys.count > 1 && !store_link(&keys.held[0], &keys.held[1]))
        return;
    on_disks = keys.held[keys.count - 1].id;
    (void)cluster_disk_keys(CLUSTER, on_disks, &unused, sizeof unused, &bytes);
    seal_wipe(&unused, sizeof unused);
}
