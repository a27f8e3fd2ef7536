/* newlib's, with the program's name and clearenv. */
#pragma once
#include_next <stdlib.h>
const char *getprogname(void);
int clearenv(void);

int posix_openpt(int flags);
int grantpt(int fd);
int unlockpt(int fd);
char *ptsname(int fd);
int ptsname_r(int fd, char *name, size_t capacity);
