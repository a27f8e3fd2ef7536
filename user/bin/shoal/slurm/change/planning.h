/* Partitions, maintenance windows and licenses in Slurm's commands. A window is a reservation with the flag MAINT. */
#pragma once

#include <control/plans.h>

#include "slurm/slurm.h"

/* ---- planning.c: scontrol create, update and delete ---- */

enum plan_action { PLAN_CREATE, PLAN_UPDATE, PLAN_DELETE };

/* False: the words name neither a partition nor a reservation, and nothing was done. */
bool slurm_change_plan(enum plan_action action, char **words);

/* ---- reservations.c ---- */

/* They are read once. NULL: there are not so many. */
const struct job_window_row *slurm_window(uint32_t index);
struct node_set slurm_window_nodes(const struct job_window_row *window);
bool slurm_is_in_maintenance(uint32_t node);
/* For scontrol show and sinfo -T. They return an exit status. NULL names mean all. */
int slurm_show_reservations(const char *names, bool is_one_line);
int slurm_list_reservations(bool has_heading);

/* ---- licenses.c ---- */

int slurm_show_licenses(const char *names, bool is_one_line);
slurm_getter get_licenses;
/* Whether the job asks for one of the licenses in a list with commas. */
bool slurm_needs_license(const struct slurm_row *row, const char *names);
/* Translates --licenses. An empty list means none. */
void request_add_licenses(struct sched_draft *draft, const char *list);
