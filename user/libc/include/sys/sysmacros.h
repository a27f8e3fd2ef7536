/* The parts of a device number. */
#pragma once

#define major(device)      ((unsigned)((device) >> 32))
#define minor(device)      ((unsigned)(device))
#define makedev(high, low) ((unsigned long)(high) << 32 | (unsigned)(low))
