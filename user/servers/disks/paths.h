/* Disks that can be reached on several paths, such as those of an enclosure with two cables.
 *
 * 1. Two paths lead to one disk if they show the same serial number, and the same GUID in a table with a Shoal
 *    partition. The serial number alone does not suffice, since the namespaces of an NVMe drive share it.
 * 2. Only the first path is used. What another path has read is outdated by any change of the disk, and work that
 *    followed from it, such as a wipe, would destroy what was written since.
 * 3. If the first path is gone, unreadable or read-only, another one reads the disk anew and takes its place for good.
 * 4. Before a path is used, all others are *fenced*: their users lose access, and their writes in flight end. Until
 *    then the disk counts as unreadable. That holds for the first path too, since an earlier server may have handed
 *    out another.
 */
#pragma once

/* After a refresh of the inventory: sets `first_path`, `leads` and `guid` of each disk. */
void paths_update(void);
