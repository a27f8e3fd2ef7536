/* Licenses and maintenance windows. Only an admin changes them. */
#pragma once

#include <control/queue.h>

err_t control_licenses(struct control *c, struct job_license_row rows_out[JOB_LICENSES_MAX], uint32_t *count_out);
/* Adds or changes one. The only key is count. */
err_t control_license_set(struct control *c, const char *name, const struct control_setting *settings);
err_t control_license_remove(struct control *c, const char *name);
err_t control_licenses_write(struct control *c, struct json *j);

/* Those that have not ended, by their start. The caller frees *rows_out. */
err_t control_windows(struct control *c, struct job_window_row **rows_out, uint32_t *count_out);
/* Adds or changes one, and warns of tasks that may run into it. The keys are nodes, start, end, duration and lead. */
err_t control_window_set(struct control *c, const char *name, const struct control_setting *settings);
err_t control_window_remove(struct control *c, const char *name);
err_t control_windows_write(struct control *c, struct json *j);
bool control_window_has_begun(const struct job_window_row *row);
