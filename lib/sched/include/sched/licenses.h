/* The text of SCHED_LICENSES: NAME[:COUNT], or several with commas. */
#pragma once

#include <abi/job_plans.h>

#define SCHED_JOB_LICENSES 16u /* different names in one job */

struct sched_license_list {
    uint32_t count;
    struct sched_license_need {
        uint32_t count;
        char name[JOB_LICENSE_NAME_MAX + 1];
    } needs[SCHED_JOB_LICENSES];
};

bool sched_license_name_is_valid(const char *name);
/* The counts of a repeated name add up. NULL is the empty list. False: the text is invalid. */
bool sched_licenses_read(const char *text, struct sched_license_list *list_out);
/* How many licenses of this name the text asks for. */
uint32_t sched_licenses_need(const char *text, const char *name);
