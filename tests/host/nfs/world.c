#include "world.h"

#include <base/compare.h>
#include <errno.h>
#include <os/shares.h>
#include <unistd.h>

enum { PAGES = FILE_BYTES / PAGE_BYTES };

enum net_mount_state reported_state;
char reported_reason[256];
uint64_t lost_flock;
bool clock_runs;
struct peers peers;
const struct identity *alice, *bob;
static uint64_t now = NS_PER_S;

uint32_t below(uint32_t limit)
{
    static uint64_t state = 1;
    state = state * 6364136223846793005ull + 1442695040888963407ull;
    return (uint32_t)(state >> 33) % limit;
}

/* ---- host.h ---- */

uint64_t host_now(void)
{
    return __atomic_load_n(&now, __ATOMIC_RELAXED);
}

void host_random(void *to, size_t bytes)
{
    while (bytes)
        ((char *)to)[--bytes] = (char)below(256);
}

void host_report(enum net_mount_state state, const char *reason)
{
    reported_state = state;
    snprintf(reported_reason, sizeof reported_reason, "%s", reason);
}

struct thread_start {
    void (*run)(void *);
    void *argument;
};

static void *begin_thread(void *argument)
{
    const struct thread_start start = *(struct thread_start *)argument;
    free(argument);
    start.run(start.argument);
    return NULL;
}

bool host_start_thread(void (*run)(void *), void *argument)
{
    pthread_t thread;
    struct thread_start *start = malloc(sizeof *start);
    *start = (struct thread_start){run, argument};
    return !pthread_create(&thread, NULL, begin_thread, start) && !pthread_detach(thread);
}

void host_withdraw(struct inode *inode) {}

void host_warn(const char *text)
{
    puts(text);
}

void host_report_lost_flock(uint64_t file, uint32_t user)
{
    lost_flock = file;
}

void host_report_event(const struct file_event *event)
{
    CHECK(false); /* nothing is watched here */
}

bool host_resolve(const char *name)
{
    return true;
}

int host_connect(uint16_t port, uint16_t *source_port)
{
    client_enter();
    const int socket = stub.is_down || (stub.hides_locks && port == LOCK_PORT) ? -ETIMEDOUT : stub_connect();
    client_leave();
    return socket;
}

void host_lock_end(uint64_t fsid, uint64_t fileid, struct end_lock *lock_out)
{
    client_enter();
    peers.end_locks++;
    AWAIT(!peers.holds_end && !peers.is_end_locked);
    peers.is_end_locked = true;
    client_leave();
}

bool host_end_is_sure(const struct end_lock *lock)
{
    if (!peers.takes_end_with)
        return true;
    stub_put("log", peers.takes_end_with, 0644);
    peers.takes_end_with = NULL;
    return false;
}

bool host_unlock_end(const struct end_lock *lock)
{
    client_enter();
    for (const struct stub_file *f = stub.files; f < stub.files + FILES; f++)
        CHECK(strncmp(f->name, "log", 3) != 0 || f->durable_size == f->attributes.size);
    peers.is_end_locked = false;
    const bool was_held = !peers.has_taken_end;
    client_leave();
    return was_held;
}

bool host_ask_to_release(uint32_t prefix, uint32_t owner, uint32_t user, const void *handle, uint32_t handle_bytes)
{
    client_enter();
    const bool is_left = owner == peers.left_id;
    if (is_left)
        stub_set_lock(owner, (struct vfs_lock){.last = UINT64_MAX});
    client_leave();
    return is_left;
}

bool os_share_grants(uint32_t user, struct share_use use, uint64_t wanted, const char *resource)
{
    const bool is_granted = share_grants(user, use, wanted);
    if (is_granted)
        peers.granted_shares++;
    return is_granted;
}

bool host_note_locked(const void *handle, uint32_t handle_bytes, const struct payer *payer)
{
    client_enter();
    peers.payer = *payer;
    const bool is_written = !peers.refuses_notes;
    peers.has_note |= is_written;
    peers.notes_written++;
    client_leave();
    return is_written;
}

bool host_drop_note(const void *handle, uint32_t handle_bytes)
{
    client_enter();
    CHECK(!stub_lock_at(the_mount.lock_id, 0));
    peers.has_note = false;
    client_leave();
    return true;
}

uint32_t host_shown_user(uint32_t uid)
{
    return uid;
}

uint32_t host_shown_group(uint32_t gid)
{
    return gid;
}

bool host_site_user(uint32_t user, uint32_t *uid_out)
{
    return false;
}

bool host_site_group(uint32_t group, uint32_t *gid_out)
{
    return false;
}

struct pages {
    uint64_t size;
    bool is_present[PAGES];
    char bytes[FILE_BYTES];
};

struct pages *host_pages_create(struct inode *inode)
{
    struct pages *p = calloc(1, sizeof *p);
    host_pages_resize(p, inode->bytes);
    return p;
}

void host_pages_destroy(struct pages *p)
{
    free(p);
}

bool host_pages_resize(struct pages *p, uint64_t bytes)
{
    p->size = page_end(smaller(bytes, FILE_BYTES));
    host_pages_evict(p, p->size, UINT64_MAX);
    return true;
}

void host_pages_supply(struct pages *p, uint64_t offset, const void *from, uint64_t bytes)
{
    CHECK(!bytes || offset == page_start(offset));
    if (!bytes || offset + bytes > p->size)
        return;
    memset(p->bytes + offset, 0, page_end(bytes));
    memcpy(p->bytes + offset, from, bytes);
    memset(p->is_present + offset / PAGE_BYTES, true, page_end(bytes) / PAGE_BYTES);
}

bool host_pages_read(const struct pages *p, uint64_t offset, void *to, uint64_t bytes)
{
    for (uint64_t at = page_start(offset); at < offset + bytes; at += PAGE_BYTES)
        if (at >= p->size || !p->is_present[at / PAGE_BYTES])
            return false;
    memcpy(to, p->bytes + offset, bytes);
    return true;
}

void host_pages_evict(struct pages *p, uint64_t offset, uint64_t end)
{
    for (uint64_t page = offset / PAGE_BYTES; page < smaller(end / PAGE_BYTES, PAGES); page++)
        p->is_present[page] = false;
}

void evict_some_pages(struct inode *inode)
{
    const uint32_t offset = below(PAGES) * PAGE_BYTES;
    if (inode->pages)
        host_pages_evict(inode->pages, offset, offset + below(40) * PAGE_BYTES);
}

/* Nothing is mapped here. */
void host_pages_patch(struct pages *p, uint64_t offset, const void *from, uint64_t bytes)
{
    CHECK(false);
}

bool host_pages_take_stores(struct pages *p, uint64_t *offset, uint64_t *end)
{
    return false;
}

void host_pages_release(struct pages *p, uint64_t offset)
{
    CHECK(false);
}

void host_drop_unmapped(struct inode *inode) {}

/* ---- time ---- */

void pass_seconds(uint64_t seconds)
{
    __atomic_add_fetch(&now, seconds * NS_PER_S, __ATOMIC_RELAXED);
}

void world_yield(void)
{
    client_leave();
    usleep(1000);
    client_enter();
}

static void ticking_thread(void *unused)
{
    for (client_enter();; world_yield()) {
        __atomic_add_fetch(&now, clock_runs ? 100 * NS_PER_MS : 0, __ATOMIC_RELAXED);
        mount_tick();
    }
}

void world_start(void)
{
    client_enter();
    stub_start();
    alice = identity_find(&(struct identity){.uid = 1001, .gid = 100});
    bob = identity_find(&(struct identity){.uid = 1002, .gid = 100});
    the_mount = (struct mount){.host = "stub",
                               .export = "/x",
                               .arbiter = &lock_manager,
                               .lock_id = 7 << LOCK_ID_BITS,
                               .limits = {256u << 10, 8, 4}};
    CHECK(mount_start() && host_start_thread(ticking_thread, NULL));
}

/* ---- requests ---- */

#define PATH(name) (&(struct vfs_path){.text = (name)})

static err_t end(struct walk *w, err_t err)
{
    paths_end(w);
    return err;
}

err_t try_open(const struct identity *who, const char *name, uint32_t flags, struct opened **file_out)
{
    struct walk w = {.client.who = who};
    struct inode *inode;
    TRY(mount_await());
    const err_t err = paths_open(&w, PATH(name), flags, 0644, &inode);
    if (!err)
        *file_out = opened_create(inode, &w.client, flags);
    return end(&w, err);
}

struct opened *must_open(const struct identity *who, const char *name, uint32_t flags)
{
    struct opened *file = NULL;
    CHECK_EQUAL(try_open(who, name, flags, &file), E_OK);
    return file;
}

err_t try_stat(const struct identity *who, const char *name, struct file_attributes *attributes_out)
{
    struct walk w = {.client.who = who};
    return end(&w, paths_describe(&w, PATH(name), attributes_out));
}

err_t try_remove(const char *name)
{
    struct walk w = {.client.who = alice};
    return end(&w, paths_remove(&w, PATH(name), false));
}

err_t try_rename(const char *from, const char *to)
{
    struct walk w = {.client.who = alice};
    return end(&w, paths_rename(&w, PATH(from), PATH(to), 0));
}

void put_text(struct opened *file, const char *text)
{
    uint32_t count;
    CHECK_EQUAL(opened_write(file, FILE_OFFSET_OWN, text, (uint32_t)strlen(text), &count), E_OK);
    CHECK_EQUAL(count, strlen(text));
}

const char *text_of(struct opened *file)
{
    static char text[100];
    uint32_t count;
    CHECK_EQUAL(opened_read(file, 0, text, sizeof text - 1, &count), E_OK);
    text[count] = 0;
    return text;
}
