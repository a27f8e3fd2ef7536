/* Numbers of the directory service. */
#pragma once

#include <abi/file.h>

/* With enum open_flags, and no other but OPEN_DIRECTORY: the handle only stands for the file, which may be a symbolic
 * link. It needs no permission on the file, and cannot read, list or lock it. */
#define OPEN_NAME_ONLY 256u

enum rename_flags { RENAME_FLAG_NO_REPLACE = 1, RENAME_FLAG_EXCHANGE = 2 };
