/* The settings `disk` and `encrypt`: which disks this node uses, and how it partitions them. */
#pragma once

#include "inventory.h"

#include <os/log.h>

const char *selection_setting(void);
const char *selection_serial(void); /* NULL: the setting names no disk */
bool selection_encrypts(void);
bool disk_is_selected(const struct disk *disk);

/* Logs a sentence about a disk, or with NULL about the setting, unless it was the last one. */
void disk_report(enum log_severity severity, const struct disk *disk, const char *what);
