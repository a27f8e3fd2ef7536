/* newlib's, with the remaining file types. */
#pragma once
#include_next <dirent.h>
#define DT_BLK 6
#define DT_LNK 10
