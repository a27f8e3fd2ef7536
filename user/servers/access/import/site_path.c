/* Homes and the site paths of NFS mounts. `--homes /home=/net/home` says that the site has that mount at /home. */
#include "import.h"

#include <base/try.h>
#include <control/cluster.h>
#include <mounts/record.h>

/* A cluster without mounts has an empty table. */
static err_t read_mounts(struct control *c, struct mount_table *table, uint64_t *revision_out)
{
    size_t bytes;
    const err_t err = shoal_get(c->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), MOUNTS_KEY, table->text, sizeof table->text,
                                &bytes, revision_out);
    table->bytes = err ? 0 : (uint32_t)bytes;
    return enrolment_result(c, err == E_NOT_FOUND ? E_OK : err);
}

err_t site_path_has_homes(struct import *im, bool *has_homes_out)
{
    struct mount_table table;
    struct mount_record record;
    TRY(read_mounts(im->control, &table, &(uint64_t){0}));
    *has_homes_out = false;
    for (uint32_t at = 0; mount_table_next(&table, &at, &record);)
        if (mount_path_below(im->homes, record.site_path))
            *has_homes_out = true;
    return E_OK;
}

/* False: the homes are not all of a mount, that mount has a site path already, or it cannot get this one. */
static bool add_to_table(const struct import *im, struct mount_table *table)
{
    struct mount_record record, other;
    return strncmp(im->homes, NET_DIRECTORY "/", sizeof NET_DIRECTORY) == 0 && mount_table_is_readable(table) &&
           mount_table_find(table, im->homes + sizeof NET_DIRECTORY, &record) && !record.site_path[0] &&
           !mount_record_set_site_path(&record, im->site_homes) && !mount_table_find_overlap(table, &record, &other) &&
           mount_table_update(table, &record) == E_OK;
}

err_t plan_site_path(struct import *im)
{
    struct mount_table table;
    if (!im->site_homes)
        return E_OK;
    TRY(read_mounts(im->control, &table, &(uint64_t){0}));
    if (add_to_table(im, &table))
        plan_step(im, STEP_SITE_PATH, (struct step){0});
    return E_OK;
}

err_t site_path_store(struct import *im)
{
    struct mount_table table;
    uint64_t revision;
    err_t err;
    do {
        TRY(read_mounts(im->control, &table, &revision));
        if (!add_to_table(im, &table))
            return E_OK;
        err = shoal_put(im->control->cluster, shoal_in_ms(CLUSTER_LIMIT_MS), MOUNTS_KEY, table.text, table.bytes,
                        revision, NULL);
    } while (err == E_CONFLICT);
    return enrolment_result(im->control, err);
}
