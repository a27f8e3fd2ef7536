/* Removes the stored inputs and images that no job uses, one at a time, and never makes an upload wait.
 *
 * A client opens an upload connection, stores the inputs that it does not find, and submits. So:
 *
 *   - A removal begins only while no upload is open, and only for a file that no submission since the snapshot names.
 *   - An upload that opens during a removal may still find that file. If its submission names the file, the call is
 *     dropped. The client then connects again and stores the file. No other removal begins while that upload is open.
 *
 * `uploads.lock` is never held across a call that blocks.
 *
 * A failed job in the history still uses its inputs, since `job retry` needs them. Nothing is removed by its age. */
#include <base/assert.h>
#include <errno.h>
#include <images/store.h>

#include "bloom.h"
#include "sweep.h"

#define PATIENCE_MS 10000u /* for a moment without uploads; the end of an upload asks for another sweep */
#define POLL_MS     20u

static struct {
    struct os_mutex lock;
    uint32_t count; /* of open connections */
    struct submissions seen;
    bool is_removing;
    uint64_t removed;       /* the file of the latest removal */
    struct bloom submitted; /* since the snapshot */
} uploads;

uint64_t hash_prefix(const char *hash)
{
    char digits[17];
    snprintf(digits, sizeof digits, "%s", hash);
    return strtoull(digits, NULL, 16);
}

/* ---- uploads ---- */

uint64_t upload_begin(void)
{
    os_mutex_lock(&uploads.lock);
    uploads.count++;
    uploads.seen.last_ns = now_ns();
    const uint64_t badge = BADGE_UPLOADS | (uploads.is_removing ? BADGE_MET_REMOVAL : 0);
    os_mutex_unlock(&uploads.lock);
    return badge;
}

void upload_end(void)
{
    os_mutex_lock(&uploads.lock);
    ASSERT(uploads.count > 0);
    uploads.count--;
    os_mutex_unlock(&uploads.lock);
}

bool upload_claim(uint64_t badge, const struct sched_spec *spec)
{
    bool has_all = true;
    os_mutex_lock(&uploads.lock);
    uploads.seen = (struct submissions){uploads.seen.count + 1, now_ns()};
    SCHED_EACH_ITEM(hash, spec, 0)
    {
        if (!uploads.submitted.bits || (sched_item_tag(hash) != SCHED_FILE && sched_item_tag(hash) != SCHED_IMAGE))
            continue;
        const uint64_t prefix = hash_prefix(hash);
        bloom_add(&uploads.submitted, prefix);
        has_all &= !(badge & BADGE_MET_REMOVAL) || prefix != uploads.removed;
    }
    os_mutex_unlock(&uploads.lock);
    return has_all;
}

struct submissions submissions_seen(void)
{
    os_mutex_lock(&uploads.lock);
    const struct submissions seen = uploads.seen;
    os_mutex_unlock(&uploads.lock);
    return seen;
}

bool inputs_watch(void)
{
    struct bloom submitted;
    if (bloom_create(&submitted, 0, snapshot.salt))
        return false;
    os_mutex_lock(&uploads.lock);
    uint8_t *old = uploads.submitted.bits;
    uploads.submitted = submitted;
    os_mutex_unlock(&uploads.lock);
    free(old);
    return true;
}

/* ---- the sweep's thread ---- */

/* If the history uses more inputs than a filter holds, each pass takes those with the same last bits. */
struct pass {
    uint64_t mask, bits;
    struct bloom kept; /* by the history */
    uint64_t kept_count;
    struct history_position position; /* up to which `kept` has the history */
    uint32_t patience_ms;
};

static void end_removal(void)
{
    os_mutex_lock(&uploads.lock);
    uploads.is_removing = false;
    os_mutex_unlock(&uploads.lock);
}

static bool begin_removal(struct pass *pass, uint64_t prefix)
{
    for (uint32_t waited_ms = 0;; waited_ms += POLL_MS) {
        os_mutex_lock(&uploads.lock);
        const bool is_wanted = bloom_may_contain(&uploads.submitted, prefix), begins = !is_wanted && !uploads.count;
        uploads.is_removing = begins;
        if (begins)
            uploads.removed = prefix;
        os_mutex_unlock(&uploads.lock);
        if (begins || is_wanted)
            return begins;
        if (waited_ms >= pass->patience_ms)
            break;
        pause_ms(POLL_MS);
    }
    pass->patience_ms = 0;
    return false;
}

/* After `false` the caller removes the file, and has done so when it asks again. */
static bool image_is_used(const char *hash, void *context)
{
    struct pass *pass = context;
    const uint64_t prefix = hash_prefix(hash);
    end_removal();
    return (prefix & pass->mask) != pass->bits || snapshot_has(prefix) || bloom_may_contain(&pass->kept, prefix) ||
           !begin_removal(pass, prefix);
}

static bool input_is_used(const char *path, void *pass)
{
    return image_is_used(strrchr(path, '/') + 1, pass);
}

static void note_kept(uint64_t prefix, void *context)
{
    struct pass *pass = context;
    if ((prefix & pass->mask) != pass->bits || bloom_may_contain(&pass->kept, prefix))
        return;
    bloom_add(&pass->kept, prefix);
    pass->kept_count++;
}

static void forget_kept(struct pass *pass)
{
    free(pass->kept.bits);
    *pass = (struct pass){0};
}

/* The history is read after the snapshot, so it has every job that had left the tables by then. */
static int read_kept(struct pass *pass, uint64_t mask, uint64_t bits)
{
    int error = ESTALE;
    if (pass->kept.bits)
        error = history_inputs(&pass->position, note_kept, pass);
    if (error == ESTALE) {
        forget_kept(pass);
        *pass = (struct pass){.mask = mask, .bits = bits};
        error = bloom_create(&pass->kept, history_inputs_estimate(), snapshot.salt);
        if (!error)
            error = history_inputs(&pass->position, note_kept, pass);
    }
    return error == EBADMSG ? 0 : error;
}

static int remove_unused(struct pass *pass)
{
    pass->patience_ms = PATIENCE_MS;
    const int error = store_sweep_inputs(input_is_used, pass);
    pass->patience_ms = 0;                               /* others wait for the lock of the images */
    (void)image_sweep(OWNER_ADMIN, image_is_used, pass); /* `image remove` reports what is wrong with that store */
    end_removal();
    return error;
}

/* A filter that holds all inputs serves the next sweep too, which then reads only the new records. It lasts until the
 * hourly expiry, so that what it keeps by mistake meets another salt. */
int inputs_sweep(void)
{
    static struct pass pass;
    int error = 0;
    if (snapshot.expires)
        forget_kept(&pass);
    for (uint64_t mask = 0, bits = 0; bits <= mask && !error;) {
        error = read_kept(&pass, mask, bits);
        if (!error && pass.kept_count > BLOOM_NUMBERS_MAX) {
            mask = mask * 2 + 1;
        } else if (!error) {
            error = remove_unused(&pass);
            bits++;
        }
        if (error || mask || snapshot.expires)
            forget_kept(&pass);
    }
    return error;
}
