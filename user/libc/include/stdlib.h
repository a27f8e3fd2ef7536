/* newlib's, with the program's name and clearenv. */
#pragma once
#include_next <stdlib.h>
const char *getprogname(void);
int clearenv(void);
