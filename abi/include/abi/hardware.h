/* Constants and rows shared by drivers, the supervisor, the disks server and their clients. */
#pragma once

#include <abi/types.h>

/* A driver exits with this status when a restart cannot help: its device is unsupported or has nothing attached. */
#define DRIVER_EXIT_UNUSED 78u
#define DRIVER_NO_DISK     "no disk attached" /* its reason if nothing is wrong */

enum disk_role { DISK_ROLE_LOG = 0, DISK_ROLE_DATA = 1, DISK_ROLES = 2 };

enum disk_content {
    DISK_UNREADABLE = 0,
    DISK_UNPARTITIONED = 1, /* starts with zeros; the rest was not read */
    DISK_FOREIGN = 2,       /* holds data that is not Shoal's */
    DISK_WHOLE_LOG = 3,     /* a log without a partition table */
    DISK_PARTITIONED = 4,   /* a GPT with at least one Shoal partition */
    DISK_CHECKING = 5       /* has the log partition; the data partition follows once the rest has read as zeros */
};

struct disk_row {
    uint64_t bytes;
    uint64_t partition_bytes[DISK_ROLES];
    uint64_t checked_bytes; /* DISK_CHECKING */
    uint32_t sector_bytes;
    uint32_t content; /* enum disk_content */
    uint32_t read_only, in_use;
    char driver[32], serial[48], model[48]; /* each ends with 0 */
};
_Static_assert(sizeof(struct disk_row) == 176, "disk_row");

#define NODE_DISKS_MAX     128u
#define DISK_DISCARD_BYTES (128u << 20) /* some SSDs hang on more */
#define DISK_PAGE_BYTES    512u

enum disk_page {
    DISK_PAGE_SCSI_LAST = 0x3f, /* up to here: the SCSI log page of that number */
    DISK_PAGE_NVME = 0x40,      /* the SMART / Health Information log */
    DISK_PAGE_ATA_DATA = 0x41,  /* SMART READ DATA */
    DISK_PAGE_ATA_STATUS = 0x42 /* the registers LBA Mid and LBA High after SMART RETURN STATUS */
};

/* The first five are NVMe's critical warnings. */
enum disk_warning {
    DISK_WARNING_SPARE = 1,
    DISK_WARNING_TEMPERATURE = 2,
    DISK_WARNING_FAILING = 4,
    DISK_WARNING_READ_ONLY = 8,
    DISK_WARNING_BACKUP = 16,
    DISK_WARNING_WORN = 32
};

enum disk_figure { DISK_CELSIUS = 0, DISK_WEAR_PERCENT = 1, DISK_MEDIA_ERRORS = 2, DISK_HOURS = 3, DISK_FIGURES = 4 };

struct disk_health {
    uint32_t has_verdict; /* the disk has said whether it is healthy */
    uint32_t warnings;    /* enum disk_warning; without a verdict, the earlier ones remain */
    uint32_t known;       /* a bit for each figure that the disk reports */
    int32_t figures[DISK_FIGURES];
    char serial[48], model[48], warning_text[132]; /* each ends with 0 */
};
_Static_assert(sizeof(struct disk_health) == 256, "disk_health");
