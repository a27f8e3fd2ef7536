/* The ids that a process has chosen, as they travel with a request to a file server.
 *
 * - The ids are nominal. A server first of all applies the role of the caller's badge, and the ids can only refuse
 * more. They choose the owner of a new file only where the role could give the file away.
 * - A request for a path, file.attributes or file.change carries ids if its op has FILE_IDS_OP. Its inline
 *   bytes then continue with struct file_ids, padding to 8 bytes, and a uint64_t with the offset of that structure.
 * - The answer is that of the plain op. A server that knows no ids answers E_BAD_SYSCALL and does nothing. */
#pragma once

#include <abi/types.h>

#define FILE_IDS_OP         0x80u
#define FILE_IDS_GROUPS_MAX 256u

enum file_ids_flags {
    /* What the file that the request names must allow. */
    FILE_IDS_WANT_EXECUTE = 1,
    FILE_IDS_WANT_WRITE = 2,
    FILE_IDS_WANT_READ = 4,
    FILE_IDS_WANT_OWNERSHIP = 8,
    FILE_IDS_EXECUTE_SUFFICES = 0x10, /* in place of reading */
    FILE_IDS_TOUCH = 0x20,            /* the change sets both times to the present */
    /* Which rules apply. Without any, only the owner's bits of the process's own files do. */
    FILE_IDS_CHOSEN = 0x100,      /* they differ from the role's: they own new files, and cannot give files away */
    FILE_IDS_RESTRICTED = 0x200,  /* the modes of other users' files and of parent directories count */
    FILE_IDS_SEARCH = 0x400,      /* each directory of a path must allow the search */
    FILE_IDS_MORE_GROUPS = 0x800, /* the list was cut, and every id between its last two counts as a member's */
    /* Linux's capabilities of these names. The user id 0 has them all. */
    FILE_IDS_CAP_CHOWN = 0x10000,
    FILE_IDS_CAP_DAC_OVERRIDE = 0x20000,
    FILE_IDS_CAP_DAC_READ_SEARCH = 0x40000,
    FILE_IDS_CAP_FOWNER = 0x80000,
    FILE_IDS_CAP_FSETID = 0x100000
};

#define FILE_IDS_WANT_MODE (FILE_IDS_WANT_READ | FILE_IDS_WANT_WRITE | FILE_IDS_WANT_EXECUTE)

struct file_ids {
    uint64_t volumes[2]; /* for each path: the inode of the folder of the volume that it starts in, or 0 */
    uint32_t flags;
    uint32_t role; /* the user id of the process's role or account, by its own word */
    uint32_t user, group;
    uint32_t group_count;
    uint32_t groups[]; /* supplementary, in rising order */
};
