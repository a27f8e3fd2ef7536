/* What a job takes from its image: the stop signal, its volumes and, for a service, the health check. They become
 * options of the job, so the scheduler needs no image. `from_image` marks them, and an update takes them anew. */
#include "../private.h"

#include <abi/roles.h>
#include <images/settings.h>
#include <images/start.h>
#include <shoal/net_mounts.h>
#include <signal.h>

#define WAIT_MAX_MS 86400000u
#define WAIT_MIN_MS 100u

/* The bits of `from_image`. */
enum setting { STOP_SIGNAL, INTERVAL, TIMEOUT, RETRIES, WAIT, HEALTH, SETTINGS };
static_assert(1u << WAIT == SCHED_WAIT_FROM_IMAGE, "the runner reads this bit");
static_assert(1u << SETTINGS <= SCHED_VOLUMES_FROM_IMAGE, "that bit follows these");

static const char *const keys[SETTINGS] = {"stop-signal",    "health-interval", "health-timeout",
                                           "health-retries", "health-wait",     "health"};

static uint32_t *number_of(struct sched_spec *spec, enum setting setting)
{
    uint32_t *const numbers[HEALTH] = {&spec->stop_signal, &spec->health_interval_ms, &spec->health_timeout_ms,
                                       &spec->health_retries, &spec->health_wait_ms};
    return numbers[setting];
}

static void drop_earlier(struct sched_draft *d)
{
    for (enum setting setting = 0; setting < SETTINGS; setting++) {
        if (!(d->spec.from_image >> setting & 1) || sched_draft_has(d, keys[setting]))
            continue;
        if (setting == HEALTH)
            sched_draft_remove_all(d, SCHED_HEALTH);
        else
            *number_of(&d->spec, setting) = 0;
    }
    d->spec.from_image = 0;
}

/* An update that ends the health check also ends its timing. */
static void drop_unused(struct sched_draft *d)
{
    if (sched_spec_health(&d->spec))
        return;
    for (enum setting setting = INTERVAL; setting < HEALTH; setting++)
        if (!sched_draft_has(d, keys[setting]))
            *number_of(&d->spec, setting) = 0;
}

static void supply(struct sched_spec *spec, enum setting setting, uint64_t value, uint32_t least)
{
    if (*number_of(spec, setting))
        return;
    if (value <= least)
        value = least;
    *number_of(spec, setting) = (uint32_t)(value < WAIT_MAX_MS ? value : WAIT_MAX_MS);
    spec->from_image |= 1u << setting;
}

static uint64_t number_in(const struct image_settings *image, enum image_item kind)
{
    const char *text = image_setting(image, kind, NULL);
    return text ? sched_job_id(text) : 0;
}

static bool supply_health(struct sched_draft *d, const struct image_settings *image, const char *line)
{
    struct sched_spec *spec = &d->spec;
    supply(spec, INTERVAL, number_in(image, IMAGE_CHECK_INTERVAL), WAIT_MIN_MS);
    supply(spec, TIMEOUT, number_in(image, IMAGE_CHECK_TIMEOUT), WAIT_MIN_MS);
    supply(spec, RETRIES, number_in(image, IMAGE_CHECK_FAILURES), 1);
    supply(spec, WAIT, number_in(image, IMAGE_CHECK_START) + (uint64_t)spec->health_retries * spec->health_interval_ms,
           SCHED_HEALTH_WAIT_MS);
    spec->from_image |= 1u << HEALTH;
    return sched_draft_add(d, SCHED_HEALTH, line) ||
           sched_draft_fail(d,
                            "the image's health check is too long for a job; give --health COMMAND or --health none");
}

static bool supply_all(struct control_submission *s, const struct image_settings *image)
{
    struct sched_spec *spec = &s->draft.spec;
    const char *name = image_setting(image, IMAGE_STOP_SIGNAL, NULL);
    const uint32_t signal = name ? sched_signal_number(name) : 0;
    const bool takes_check =
        spec->restart == JOB_RESTART_ALWAYS && !spec->allocation && !sched_item_next(spec, SCHED_HEALTH, NULL);
    const char *check = takes_check ? image_setting(image, IMAGE_CHECK, NULL) : NULL;
    if (signal && signal != SIGTERM)
        supply(spec, STOP_SIGNAL, signal, 0);
    return !check || supply_health(&s->draft, image, check);
}

/* The tasks of any other job leave those files in their layers, and the runner keeps them. So an array that writes
 * nothing there creates no folders. False: the job is refused. */
static bool supply_volumes(struct control_submission *s, const char *name, const char *path, bool is_own_program,
                           bool had_volumes)
{
    struct sched_spec *spec = &s->draft.spec;
    const bool is_service = spec->restart == JOB_RESTART_ALWAYS;
    if (spec->allocation || (!is_service && (spec->count > 1 || !is_own_program)))
        return true;
    if (s->level >= LEVEL_KEPT_RESULTS || had_volumes)
        spec->from_image |= SCHED_VOLUMES_FROM_IMAGE;
    else if (is_service && !s->updated_job)
        return sched_draft_fail(
            &s->draft, "%.30s declares the volume %.50s; give a --volume for it until `upgrade finalize`", name, path);
    return true;
}

/* By default, a task and its replacement do not write to one volume at the same time. */
static bool review_volumes(struct control_submission *s, const struct image_settings *image, const char *name,
                           bool is_own_program, bool had_volumes)
{
    struct sched_draft *d = &s->draft;
    struct sched_volume *given = NULL;
    uint32_t count = 0;
    bool writes = is_own_program && image_declares_data(image);
    SCHED_EACH_ITEM(item, &d->spec, SCHED_VOLUME)
    {
        if (!given)
            given = calloc(SCHED_VOLUMES_MAX, sizeof *given);
        if (!given)
            return sched_draft_fail(d, "out of memory");
        if (count == SCHED_VOLUMES_MAX) {
            free(given);
            return sched_draft_fail(d, "a job has at most %u volumes", SCHED_VOLUMES_MAX);
        }
        (void)sched_volume_read(item, &given[count]);
        if (sched_path_is_in_mount(given[count].source) && !shoal_net_has_mounts()) {
            free(given);
            return sched_draft_fail(d, "volume %.70s: the cluster has no NFS mounts", item);
        }
        writes |= !given[count++].is_read_only;
    }
    const char *declared = image_next_own_volume(image, given, count, NULL);
    free(given);
    if (declared && !supply_volumes(s, name, declared, is_own_program, had_volumes))
        return false;
    const bool has_volumes = d->spec.from_image & SCHED_VOLUMES_FROM_IMAGE;
    const bool is_changed = sched_draft_has(d, "volume") || !s->updated_job || (has_volumes && !had_volumes);
    if ((writes || has_volumes) && is_changed && d->spec.restart == JOB_RESTART_ALWAYS &&
        !sched_draft_has(d, "overlap"))
        d->spec.overlap = SCHED_OVERLAP_NO;
    return true;
}

static err_t read_image(struct control_submission *s, const struct sched_spec *kept, struct image_settings *image,
                        const char *name)
{
    const struct sched_spec *spec = &s->draft.spec;
    const bool keeps_image = kept && !sched_draft_has(&s->draft, "image");
    image_hash hash;
    if (!name[0] || !image_spec_hash(spec, hash))
        return E_OK;
    const int error =
        image_settings_read(keeps_image ? cluster_account(kept->classes) : callers_account(s->control), hash, image);
    if (error)
        return control_fail(s->control, E_IO, "%s: %s", name, image_store_error(error));
    return E_OK;
}

/* The stop signal and the health check describe the image's own program, so a job that runs another gets neither. */
err_t image_settings_apply(struct control_submission *s, const struct sched_spec *kept)
{
    struct image_settings image = {0};
    const struct sched_spec *spec = &s->draft.spec;
    const bool had_volumes = spec->from_image & SCHED_VOLUMES_FROM_IMAGE;
    drop_earlier(&s->draft);
    const char *item = sched_item_next(&s->draft.spec, SCHED_IMAGE, NULL), *name = item ? item + IMAGE_HASH_CHARS : "";
    err_t err = read_image(s, kept, &image, name);
    const bool is_own_program = image_chooses_program(&image, sched_item_next(spec, SCHED_ARG, NULL) ||
                                                                  sched_item_next(spec, SCHED_FILE_ARG, NULL));
    if (!err &&
        ((is_own_program && !supply_all(s, &image)) || !review_volumes(s, &image, name, is_own_program, had_volumes)))
        err = E_INVALID;
    free(image.text);
    drop_unused(&s->draft);
    return err;
}
