/* Numbers of the directory service, and those that came with it. */
#pragma once

#include <abi/file.h>

/* With enum open_flags, and no others but OPEN_DIRECTORY and OPEN_NO_WAIT: the handle only stands for the file, which
 * may be a symbolic link. It needs no permission on the file, and cannot read, list or lock it. */
#define OPEN_NAME_ONLY 256u

/* With OPEN_WRITE: creates a regular file without a name in the directory that the path names. Unless OPEN_EXCLUSIVE is
 * set, directory.link_file can give it one. */
#define OPEN_UNNAMED 0x1000u
/* For file.flags in /data: each write is committed before its answer, and each read sees all committed writes. */
#define OPEN_DIRECT 0x2000u

/* With OPEN_READ alone, after that has failed with E_ACCESS: opens an ELF file that the caller may execute. A process
 * loads its own program, so it has to read it. A server that does not know the flag gives E_INVALID. */
#define OPEN_PROGRAM 0x4000u

/* In an NFS mount, the mode of a new file also has the bits that the umask has taken from it, shifted by this. They
 * apply in a directory that has a default ACL. */
#define MODE_MASKED_SHIFT 16u

enum allocate_action {
    ALLOCATE_CHECK = 1, /* fails if the space or the quota cannot suffice, and changes nothing */
    ALLOCATE_GROW,      /* fills holes with stored zeros, and extends the file */
    ALLOCATE_INSIDE,    /* the same, up to the file's end */
    ALLOCATE_PUNCH      /* makes a hole */
};

enum rename_flags { RENAME_FLAG_NO_REPLACE = 1, RENAME_FLAG_EXCHANGE = 2 };

/* As a record lock's owner: the open file owns it. A request also has FILE_LOCK_OF_OPEN_FILE in its type, so that a
 * server that would take the owner for a process refuses it. */
#define FILE_LOCK_OPEN_FILE    0xffffffffu
#define FILE_LOCK_OF_OPEN_FILE 0x10u
