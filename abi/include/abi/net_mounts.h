/* NFS exports that every node has under /net/NAME. docs/internals/paths.md has the design. */
#pragma once

#include <abi/file.h>

#define NET_DIRECTORY      "/net"
#define NET_CLIENT_SERVICE "nfs"

#define NET_MOUNTS_MAX       32u
#define NET_MOUNT_NAME_MAX   24u
#define NET_MOUNT_HOST_MAX   253u
#define NET_MOUNT_EXPORT_MAX 1023u
#define NET_SITE_PATH_MAX    127u
#define NET_MOUNT_PATH_BYTES (NET_MOUNT_NAME_MAX + 6u) /* of /net/NAME, with the ending 0 */

/* The files of a mount have this device plus the mount's number, which is below NET_MOUNTS_MAX. */
#define FILE_DEVICE_NET_FIRST 0x40u

/* For file.flags on a directory in a mount. What a task changes from there does not keep it from going back to a
 * checkpoint. A file that it opens from there has the flag too, which then holds for appends. */
#define OPEN_TASK_OUTPUT 0x400000u

enum net_mount_flags {
    NET_MOUNT_READ_ONLY = 1,
    NET_MOUNT_CLUSTER_LOCKS = 2 /* the cluster decides between locks, and the server does not know them */
};

enum net_mount_state {
    NET_MOUNT_CONNECTING = 1,  /* the first attempt has not ended */
    NET_MOUNT_UP = 2,          /* the server answers */
    NET_MOUNT_UNREACHABLE = 3, /* the host is unknown or does not answer; requests wait */
    NET_MOUNT_REFUSED = 4      /* the server rejects the export or this node; requests fail */
};

static inline bool file_device_is_net(uint64_t device)
{
    return device - FILE_DEVICE_NET_FIRST < NET_MOUNTS_MAX;
}

/* Whether every node has the device's files. */
static inline bool file_device_is_shared(uint64_t device)
{
    return device == FILE_DEVICE_DATA || file_device_is_net(device);
}
