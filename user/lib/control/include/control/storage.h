/* The state of the cluster file system. */
#pragma once

#include <abi/fs.h>
#include <control/control.h>

#define CONTROL_STORES_MAX (FS_MEMBERS_MAX + 3 * FS_STORES_MAX)

struct control_storage {
    struct fs_status status;
    struct fs_store_row stores[CONTROL_STORES_MAX];
    char disks[CONTROL_STORES_MAX][FS_DISK_NAME_BYTES];
};

/* Asks the file server of this node. */
err_t control_storage_read(struct control *c, struct control_storage *out);
void control_storage_json(struct json *j, const struct control_storage *storage);
/* NULL, or a warning that /data is kept in memory. Asks no other node. */
const char *control_storage_warning(void);
err_t control_storage_scan(void); /* as fs.scan */

/* Neither the node's drain nor its next reboot will move data. */
err_t control_storage_keep(struct control *c, uint32_t node);
/* E_CONFLICT if /data cannot do without the node. For a removal, it also waits until the node's data is elsewhere. */
err_t control_storage_release(struct control *c, uint32_t node, enum fs_depart how);
/* Waits until a drained node can be switched off and wiped. */
err_t control_storage_await_drain(struct control *c, uint32_t node);

const char *control_storage_health_text(uint32_t health);
const char *control_store_state_text(uint32_t state);
const char *control_store_activity_text(uint32_t activity);
/* Words for an error of the file server. */
const char *control_storage_error_text(err_t err);
