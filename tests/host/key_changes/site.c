#include "site.h"

#include "node_state.h"

#define disk served_disk /* the lab has a struct of that name */
// NOLINTBEGIN(bugprone-suspicious-include): each machine has its own copy of their static variables
#include "encryption.c"
#include "keyring.c"
// NOLINTEND(bugprone-suspicious-include)

#include <sys/mman.h>

enum { DISK_BYTES = 8 * MIB, SECTOR_BYTES = 512, STEP_MS = 250 };

/* What a power cut erases. */
struct disks_server_state {
    struct disk disk;
    struct disk_keys keys;
    uint64_t on_disks, booted_ns, due_ns;
    bool lacks_log, log_is_open, reboots;
};

static struct host {
    uint8_t *image;
    uint8_t data_key[PARTITION_KEY_BYTES];
    struct disks_server_state server;
} hosts[SITE_MAX];

struct site site;
struct inventory inventory;
static uint32_t current; /* the machine whose server runs */
static bool is_encrypted;
static uint64_t key_ids[UINT8_MAX + 1];

/* ---- power ---- */

static bool is_dying(uint32_t machine)
{
    return site.has_failed && site.failing >> machine & 1;
}

static void count_write(void)
{
    if (++site.writes != site.fails_at)
        return;
    site.has_failed = true;
    for (uint32_t i = 0; i < site.count; i++) {
        if (!is_dying(i))
            continue;
        lab.machines[i].log_stuck = true;
        for (uint32_t other = 0; other < site.count; other++)
            lab.cut[i][other] = true;
    }
}

static void count_log_write(struct log_message *answer, uint8_t *data)
{
    if (answer->op == LOG_DONE)
        count_write();
}

/* ---- what the disks server calls ---- */

err_t medium_read(const struct medium *m, uint64_t offset, void *to, uint32_t bytes)
{
    memcpy(to, hosts[current].image + offset, bytes);
    return E_OK;
}

err_t medium_write(const struct medium *m, uint64_t offset, const void *from, uint32_t bytes)
{
    if (is_dying(current))
        return E_IO;
    count_write();
    memcpy(hosts[current].image + offset, from, is_dying(current) ? SECTOR_BYTES : bytes);
    return is_dying(current) ? E_IO : E_OK;
}

err_t medium_flush(const struct medium *m)
{
    return E_OK;
}

void medium_random(void *to, uint32_t bytes)
{
    random_fill(&lab.random, to, bytes);
}

err_t cluster_disk_keys(handle_t service, uint64_t deadline, uint64_t confirmed, void *keys_out, uint32_t room,
                        uint32_t *length_out)
{
    node_keys_for_disks(lab.machines[current].n, confirmed, keys_out);
    return E_OK;
}

static struct tables_text text_of(const void *at, size_t bytes)
{
    return (struct tables_text){at, (uint32_t)bytes};
}

err_t cluster_get_local(handle_t service, uint64_t deadline, const char *key, uint64_t *revision_out, void *value_out,
                        uint32_t room, uint32_t *length_out)
{
    const struct tables *tables = node_tables(lab.machines[current].n);
    struct tables_key_view view;
    if (!tables || !tables_key(tables, text_of(key, strlen(key)), &view))
        return E_NOT_FOUND;
    CHECK(view.value_bytes <= room);
    memcpy(value_out, view.value, view.value_bytes);
    *length_out = view.value_bytes;
    return E_OK;
}

/* Nothing can wait here, so the server finds the value at a later update. */
err_t cluster_put(handle_t service, uint64_t deadline, uint64_t if_revision, const char *key, const void *value,
                  uint32_t length, uint64_t *revision_out)
{
    struct tables_op op = {
        .kind = TABLES_KEY_PUT,
        .key_put = {.if_revision = if_revision, .name = text_of(key, strlen(key)), .value = text_of(value, length)}};
    (void)node_propose(lab.machines[current].n, ++lab.next_token, &op);
    return E_TIMED_OUT;
}

err_t cluster_power(handle_t service, uint64_t deadline, uint32_t node, uint32_t how)
{
    hosts[current].server.reboots = true;
    return E_OK;
}

uint64_t os_deadline_ms(uint64_t ms)
{
    return lab.now_ns - hosts[current].server.booted_ns + ms * MS;
}

handle_t os_startup_handle(enum startup_handle slot)
{
    return 0;
}

bool selection_encrypts(void)
{
    return is_encrypted;
}

bool disk_is_selected(const struct disk *disk)
{
    return true;
}

void disk_report(enum log_severity severity, const struct disk *disk, const char *what) {}

void inventory_refresh(void) {}

err_t inventory_revoke(struct disk *disk)
{
    return E_OK;
}

/* ---- the machines ---- */

/* As logstore and the server's answer to it. */
static void open_log(struct disks_server_state *server)
{
    const enum partition_state state = inventory.disks[0].volume.partitions[DISK_ROLE_LOG].state;
    if (server->log_is_open)
        return;
    server->log_is_open = state == PARTITION_ENCRYPTED || state == PARTITION_CLEAR;
    if (server->log_is_open) {
        lab_attach_log(current, false);
    } else if (encryption_why_closed(DISK_ROLE_LOG) == E_ACCESS) {
        encryption_note_refused_log();
        if (!lab.machines[current].log_attached)
            lab_attach_log(current, true);
    }
}

static void run_server(uint32_t machine)
{
    struct disks_server_state *server = &hosts[machine].server;
    current = machine;
    inventory.disks[0] = server->disk;
    keys = server->keys;
    on_disks = server->on_disks;
    lacks_log = server->lacks_log;
    server->due_ns = encryption_update();
    open_log(server);
    server->disk = inventory.disks[0];
    server->keys = keys;
    server->on_disks = on_disks;
    server->lacks_log = lacks_log;
}

static void boot(uint32_t machine, bool genesis)
{
    struct disks_server_state *server = &hosts[machine].server;
    *server = (struct disks_server_state){.disk.present = true, .on_disks = NO_KEY_YET, .booted_ns = lab.now_ns};
    server->disk.volume.medium = (struct medium){.bytes = DISK_BYTES, .sector_bytes = SECTOR_BYTES};
    current = machine;
    volume_probe(&server->disk.volume);
    if (genesis)
        CHECK_EQUAL(volume_claim(&server->disk.volume, is_encrypted), E_OK);
    lab.machines[machine].log_stuck = false;
    memset(lab.cut[machine], 0, sizeof lab.cut[machine]);
    lab_power_on(machine, genesis);
    run_server(machine);
}

void site_power_on(uint32_t machine)
{
    lab_power_cut(machine);
    boot(machine, false);
}

void site_step(void)
{
    lab_run(STEP_MS);
    for (current = 0; current < site.count; current++) {
        const uint32_t machine = current;
        if (lab.machines[machine].n && !is_dying(machine) && os_deadline_ms(0) >= hosts[machine].server.due_ns)
            run_server(machine);
        if (lab.machines[machine].n && !is_dying(machine) && hosts[machine].server.reboots)
            site_power_on(machine);
    }
    for (uint32_t i = 0; i < site.count; i++)
        if (is_dying(i))
            lab_power_cut(i);
}

void site_start(uint32_t count, bool encrypts, uint64_t seed)
{
    CHECK(count <= SITE_MAX);
    lab_start(count, seed);
    lab.log_tap = count_log_write;
    site = (struct site){.count = count};
    inventory.count = 1;
    is_encrypted = encrypts;
    for (uint32_t i = 0; i < count; i++) {
        struct host *host = &hosts[i];
        host->image = mmap(NULL, DISK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        CHECK(host->image != MAP_FAILED);
        lab.machines[i].log_waits = true;
        lab.machines[i].key_byte = FIRST_KEY;
        boot(i, true);
        memcpy(host->data_key, host->server.disk.volume.partitions[DISK_ROLE_DATA].key, sizeof host->data_key);
        for (uint32_t role = 0; role < DISK_ROLES; role++) /* a blank partition would get another key */
            host->image[volume_contents(&host->server.disk.volume, role).offset] = 1;
    }
    for (uint32_t byte = 1; byte <= UINT8_MAX && !key_ids[byte]; byte++) {
        uint8_t key[NODE_KEY_BYTES];
        memset(key, (int)byte, sizeof key);
        key_ids[byte] = link_key_id(lab.machines[0].n->link, key);
    }
    CHECK(lab_until_members((1u << count) - 1, 60000));
}

void site_stop(void)
{
    lab_stop();
    for (uint32_t i = 0; i < site.count; i++)
        munmap(hosts[i].image, DISK_BYTES);
}

bool site_node_is_whole(uint32_t machine)
{
    const struct node *n = lab.machines[machine].n;
    const struct partition *data = &hosts[machine].server.disk.volume.partitions[DISK_ROLE_DATA];
    return n && node_state(n) == CLUSTER_MEMBER && n->durable && node_keys_has(n, node_keys_now(n)) &&
           data->state == (is_encrypted ? PARTITION_ENCRYPTED : PARTITION_CLEAR) &&
           memcmp(data->key, hosts[machine].data_key, sizeof data->key) == 0;
}

bool site_has_slot(uint32_t machine, uint8_t key)
{
    const uint64_t id = site_key_id(key);
    for (uint32_t role = 0; role < DISK_ROLES; role++) {
        const uint8_t *start = hosts[machine].image + hosts[machine].server.disk.volume.gpt.partitions[role].offset;
        for (const uint8_t *copy = start; copy < start + KEY_AREA_BYTES; copy += KEY_COPY_STRIDE)
            for (uint32_t i = 0; i < KEY_SLOTS_MAX; i++)
                if (((const struct key_header *)copy)->slots[i].id == id)
                    return true;
    }
    return false;
}

uint64_t site_key_id(uint8_t key)
{
    return key_ids[key];
}
