/* Numbers of the directory service, and those that came with it. */
#pragma once

#include <abi/file.h>

/* With enum open_flags, and no others but OPEN_DIRECTORY and OPEN_NO_WAIT: the handle only stands for the file, which
 * may be a symbolic link. It needs no permission on the file, and cannot read, list or lock it. */
#define OPEN_NAME_ONLY 256u

enum rename_flags { RENAME_FLAG_NO_REPLACE = 1, RENAME_FLAG_EXCHANGE = 2 };

/* As a record lock's owner: the open file owns it. A request also has FILE_LOCK_OF_OPEN_FILE in its type, so that a
 * server that would take the owner for a process refuses it. */
#define FILE_LOCK_OPEN_FILE    0xffffffffu
#define FILE_LOCK_OF_OPEN_FILE 0x10u
