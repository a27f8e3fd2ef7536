/* Finding, listing and removing images. */
#include "../private.h"

#include <base/vector.h>
#include <control/images.h>
#include <errno.h>
#include <images/start.h>
#include <jobs/history.h>
#include <sys/stat.h>
#include <unistd.h>

#define RELEASE_TRIES    6u /* a node releases an image within half a second of its last use */
#define RELEASE_PAUSE_US 150000u

static err_t store_result(struct control *c, const char *name, int error)
{
    if (!error)
        return E_OK;
    err_t err = E_IO;
    if (error == ENOENT)
        err = E_NOT_FOUND;
    else if (error == EACCES)
        err = E_NO_RIGHT;
    return control_fail(c, err, "%s%s%s", name, name[0] ? ": " : "", image_store_error(error));
}

err_t control_image_hold(struct control *c, const char *name, image_hash hash_out, handle_t *hold_out)
{
    return store_result(c, name, image_hold(callers_account(c), name, hash_out, hold_out));
}

/* False: none was found. Like the submitter's own image it gets no name, so its entry point does not run. */
static bool hold_default(struct control_submission *s, image_hash hash_out, err_t *err_out)
{
    control_image_name name;
    if (!control_image_default(s->control, name))
        return false;
    const int error = image_hold(callers_account(s->control), name, hash_out, &s->image_hold);
    if (error)
        *err_out = control_fail(s->control, error == ENOENT ? E_INVALID : E_IO,
                                "the default image %s: %s; --image none goes without", name, image_store_error(error));
    return true;
}

err_t image_add_to_job(struct control_submission *s, const struct sched_spec *source)
{
    char item[IMAGE_HASH_CHARS + sizeof(image_hash)];
    const char *name = sched_item_next(source, SCHED_IMAGE, NULL);
    const bool is_named = name && strcmp(name, IMAGE_NONE) != 0;
    const bool inherits = !name && !s->updated_job && image_current(item);
    err_t err = E_OK;
    if (!is_named && !sched_item_next(source, SCHED_ARG, NULL))
        return control_fail(s->control, E_INVALID, "the command is empty");
    if (is_named)
        err = control_image_hold(s->control, name, item, &s->image_hold);
    else if (name || !(inherits || hold_default(s, item, &err)))
        return E_OK;
    if (err)
        return err == E_NOT_FOUND ? E_INVALID : err;
    strlcat(item, name ? name : "", sizeof item);
    return sched_draft_add(&s->draft, SCHED_IMAGE, item) ? E_OK : E_INVALID;
}

/* ---- listing ---- */

struct listing {
    uint32_t store; /* that is being read */
    struct control_image *images;
    size_t count;
};

static int collect(const char *name, const char *hash, void *context)
{
    struct listing *listing = context;
    char path[IMAGE_PATH_MAX];
    struct stat content, link;
    image_path(listing->store, hash, path);
    if (stat(path, &content) != 0)
        return errno == ENOENT ? 0 : errno;
    image_path(listing->store, name ? name : hash, path);
    if (!GROW_ARRAY(&listing->images, listing->count, 1, realloc))
        return ENOMEM;
    struct control_image *image = &listing->images[listing->count++];
    *image = (struct control_image){.is_own = user_is_account(listing->store),
                                    .bytes = (uint64_t)content.st_size,
                                    .added_s = lstat(path, &link) == 0 ? link.st_mtime : content.st_mtime};
    strlcpy(image->name, name ? name : "", sizeof image->name);
    strlcpy(image->hash, hash, sizeof image->hash);
    return 0;
}

static int by_name(const void *a, const void *b)
{
    const struct control_image *first = a, *second = b;
    const int order = strcmp(first->name, second->name);
    return order ? order : second->is_own - first->is_own;
}

static bool has_name(const struct listing *listing, const char *hash)
{
    for (size_t i = 0; i < listing->count; i++)
        if (listing->images[i].name[0] && strcmp(listing->images[i].hash, hash) == 0)
            return true;
    return false;
}

err_t control_images_each(struct control *c, control_image_visit *visit, void *context)
{
    struct listing listing = {0};
    struct group_list groups;
    int error = image_each(OWNER_ADMIN, collect, &listing);
    if (!error) {
        listing.store = callers_account(c);
        if (listing.store)
            error = image_each(listing.store, collect, &listing);
    }
    image_group_stores(listing.store, &groups);
    for (uint32_t i = 0; !error && i < groups.count; i++)
        error = image_each(listing.store = groups.ids[i], collect, &listing);
    if (listing.count)
        qsort(listing.images, listing.count, sizeof *listing.images, by_name);
    for (size_t i = 0; !error && i < listing.count; i++)
        if (listing.images[i].name[0] || !has_name(&listing, listing.images[i].hash))
            visit(&listing.images[i], context);
    free(listing.images);
    return store_result(c, "", error);
}

static void image_json(const struct control_image *image, void *j)
{
    json_object(j, NULL);
    json_string(j, "name", image->name[0] ? image->name : NULL);
    json_string(j, "hash", image->hash);
    json_uint(j, "bytes", image->bytes);
    json_int(j, "added_s", image->added_s);
    json_bool(j, "own", image->is_own);
    json_end(j);
}

err_t control_images_write(struct control *c, struct json *j)
{
    json_array(j, NULL);
    err_t err = control_images_each(c, image_json, j);
    json_end(j);
    return err;
}

/* ---- removing ---- */

struct search {
    struct control *control;
    uint32_t store;
    const char *removed; /* the hash whose user is wanted, or NULL */
    uint64_t user;       /* an unfinished job that needs it */
    bool is_unnamed;     /* the sweep has come across it */
    bool for_retry;      /* a failed job needs it */
    const char *hash;    /* being looked for */
    bool found;
    err_t err;
};

/* `job` 0: a failed one. */
static void note_user(struct search *s, uint64_t job)
{
    s->found = true;
    if (s->removed && strcmp(s->hash, s->removed) == 0) {
        s->user = job;
        s->for_retry = !job;
    }
}

/* Only the scheduler knows the version that an update may go back to, so its own sweep decides after the update. */
static void check_job(const struct job_summary *job, void *context)
{
    struct search *s = context;
    CONTROL_SPEC(spec);
    image_hash hash;
    const bool is_finished = control_job_is_finished(&job->row);
    if (s->found || s->err || (is_finished && job->row.state != JOB_FAILED))
        return;
    if (user_is_account(s->store) && cluster_account(job->classes) != s->store)
        return;
    if (!is_finished && control_job_is_updating(job)) {
        note_user(s, job->row.id);
        return;
    }
    err_t err = control_job_spec(s->control, job->row.id, &spec);
    s->err = err == E_NOT_FOUND ? E_OK : err;
    if (!err && image_spec_hash(&spec.spec, hash) && strcmp(hash, s->hash) == 0)
        note_user(s, is_finished ? 0 : job->row.id);
}

static void check_kept_input(uint64_t hash_prefix, void *context)
{
    struct search *s = context;
    char digits[17];
    snprintf(digits, sizeof digits, "%016llx", (unsigned long long)hash_prefix);
    if (strncmp(s->hash, digits, strlen(digits)) == 0)
        note_user(s, 0);
}

/* In doubt it is. The history is read after the tables, so it has every job that had left them by then. */
static bool is_needed(const char *hash, void *context)
{
    struct search *s = context;
    s->hash = hash;
    s->found = false;
    s->is_unnamed |= s->removed && strcmp(hash, s->removed) == 0;
    err_t err;
    if (s->err)
        err = s->err;
    else
        err = table_summaries_each(s->control, check_job, s);
    if (!s->err && err != E_NOT_FOUND)
        s->err = err;
    int error = 0;
    if (!s->found && !s->err)
        error = history_inputs(&(struct history_position){0}, check_kept_input, s);
    if (error && error != EBADMSG)
        s->err = control_fail(s->control, E_IO, "cannot read the history of jobs: %s", strerror(error));
    return s->found || s->err;
}

static err_t sweep(struct search *s)
{
    int error = image_sweep(s->store, is_needed, s);
    return s->err ? s->err : store_result(s->control, "", error);
}

err_t control_images_sweep(struct control *c)
{
    struct group_list groups;
    const uint32_t account = callers_account(c);
    err_t err = sweep(&(struct search){.control = c, .store = account});
    image_group_stores(account, &groups);
    for (uint32_t i = 0; !err && i < groups.count; i++)
        err = sweep(&(struct search){.control = c, .store = groups.ids[i]});
    return err;
}

/* After a sweep: nothing but a program keeps the removed image. */
static bool is_pinned(const struct search *s)
{
    return s->is_unnamed && !s->user && !s->for_retry && image_check(s->store, s->removed) == 0;
}

static err_t sweep_until_released(struct search *s)
{
    err_t err;
    for (uint32_t tries = 1;; tries++) {
        err = sweep(s);
        if (err || !is_pinned(s) || tries >= RELEASE_TRIES)
            break;
        usleep(RELEASE_PAUSE_US);
    }
    return err;
}

err_t control_images_sweep_store(struct control *c, uint32_t store, const char *released)
{
    return sweep_until_released(&(struct search){.control = c, .store = store, .removed = released});
}

err_t control_image_remove(struct control *c, const char *name)
{
    char path[IMAGE_PATH_MAX];
    image_hash hash;
    control_image_name everybodys;
    struct stat link;
    struct search search = {.control = c, .removed = hash};
    err_t err = store_result(c, name, image_resolve(callers_account(c), name, hash, &search.store));
    image_path(search.store, name, path);
    if (image_is_hash(name) || (!err && lstat(path, &link) != 0 && errno == ENOENT))
        return control_fail(c, E_INVALID, "give the image's name, not its hash");
    if (search.store == OWNER_ADMIN && control_image_setting(c, CONTROL_IMAGE_EVERYBODY, everybodys) &&
        strcmp(everybodys, name) == 0)
        return control_fail(c, E_CONFLICT, "%s is the default image; first run `image default --all --unset`", name);
    if (err)
        return err;
    if (unlink(path) != 0)
        return store_result(c, name, errno);
    err = sweep_until_released(&search);
    if (err)
        control_warn(c, "%s is removed, but its space is freed later: %s", name, c->error);
    else if (search.user)
        control_warn(c, "%s is removed; its content stays while job %llu may need it", name,
                     (unsigned long long)search.user);
    else if (search.for_retry)
        control_warn(c, "%s is removed; its content stays for `job retry`, until `job remove` of its failed jobs",
                     name);
    else if (is_pinned(&search))
        control_warn(c, "%s is removed; its content stays while programs use it, and `image prune` frees it then",
                     name);
    return E_OK;
}
