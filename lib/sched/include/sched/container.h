/* A job's volumes and ports, and the defaults of its health check. */
#pragma once

#include <sched/spec.h>

#define SCHED_HEALTH_INTERVAL_MS 2000u
#define SCHED_HEALTH_TIMEOUT_MS  5000u
#define SCHED_HEALTH_RETRIES     3u

#define SCHED_WAIT_FROM_IMAGE (1u << 4) /* in `from_image` */

struct sched_health {
    uint32_t interval_ms, timeout_ms, retries, wait_ms;
};

static inline struct sched_health sched_health_of(const struct sched_spec *spec)
{
    return (struct sched_health){spec->health_interval_ms ? spec->health_interval_ms : SCHED_HEALTH_INTERVAL_MS,
                                 spec->health_timeout_ms ? spec->health_timeout_ms : SCHED_HEALTH_TIMEOUT_MS,
                                 spec->health_retries ? spec->health_retries : SCHED_HEALTH_RETRIES,
                                 spec->health_wait_ms ? spec->health_wait_ms : SCHED_HEALTH_WAIT_MS};
}

#define SCHED_VOLUMES_MAX       64u
#define SCHED_VOLUME_PATH_BYTES 256u

/* SOURCE:TARGET[:ro|:rw]. The paths have no empty name, no "." and no "..". */
struct sched_volume {
    char source[SCHED_VOLUME_PATH_BYTES]; /* in the cluster's /data */
    char target[SCHED_VOLUME_PATH_BYTES]; /* in the image */
    bool is_read_only;
};

/* Both return NULL, or why the text is invalid. */
const char *sched_volume_read(const char *text, struct sched_volume *volume_out);
const char *sched_volume_check_target(const char *target);
bool sched_volumes_share_target(const char *a, const char *b);
/* Also true for the directory itself. */
bool sched_path_is_under(const char *path, const char *directory);
bool sched_path_is_in_mount(const char *path); /* it is /net/NAME, or lies below that */
bool sched_path_is_shared(const char *path);   /* all nodes have it: it is in /data or in a mount */

/* FIRST[-LAST][/tcp|/udp] */
struct sched_ports {
    uint32_t first, last;
    bool is_udp;
};

bool sched_ports_read(const char *text, struct sched_ports *ports_out);
/* A port that both have; 0: none. */
uint32_t sched_common_port(const struct sched_spec *a, const struct sched_spec *b);
