/* Reads the health pages of NVMe, SATA and SCSI disks into one format. */
#pragma once

#include "medium.h"

/* Adds the verdict, warnings and figures to a zeroed `health`. False: the disk did not answer in time. */
bool smart_read(const struct medium *m, struct disk_health *health);
/* Sets `warning_text` from `warnings`. */
void smart_explain(struct disk_health *health);
