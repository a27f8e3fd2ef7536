/* Licenses in Slurm's commands. */
#include <sched/licenses.h>

#include "planning.h"

int slurm_show_licenses(const char *names, bool is_one_line)
{
    struct job_license_row rows[JOB_LICENSES_MAX];
    uint32_t count, shown = 0;
    slurm_check(control_licenses(control(), rows, &count));
    for (const struct job_license_row *row = rows; row < rows + count; row++) {
        if (!list_has(names, row->name))
            continue;
        printf("LicenseName=%s%sTotal=%u Used=%u Free=%u Reserved=0 Remote=no\n", row->name,
               is_one_line ? " " : "\n    ", row->count, row->used,
               row->count > row->used ? row->count - row->used : 0);
        shown++;
    }
    if (!shown && names)
        return printf("License %s not found\n", names), 1;
    if (!shown)
        puts("No licenses configured");
    return 0;
}

const char *get_licenses(const struct slurm_row *row)
{
    const char *list = sched_item_next(&row->job->brief.spec, SCHED_LICENSES, NULL);
    return list ? list : "(null)";
}

bool slurm_needs_license(const struct slurm_row *row, const char *names)
{
    struct sched_license_list list;
    (void)sched_licenses_read(sched_item_next(&row->job->brief.spec, SCHED_LICENSES, NULL), &list);
    for (uint32_t i = 0; i < list.count; i++)
        if (list_has(names, list.needs[i].name))
            return true;
    return false;
}

void request_add_licenses(struct sched_draft *draft, const char *list)
{
    const char *items = NULL;
    for (char **item = split_list(list, ",;"); *item; item++)
        items = items ? text_of("%s,%s", items, *item) : *item;
    draft_set(draft, "licenses", "%s", items ? items : SCHED_NONE);
}
