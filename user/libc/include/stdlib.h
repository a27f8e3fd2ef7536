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

#if __MISC_VISIBLE
char *ecvt(double, int, int *, int *);
char *fcvt(double, int, int *, int *);
char *gcvt(double, int, char *);
#endif

/* newlib's ignores uselocale. */
int __thread_mb_cur_max(void);
#undef MB_CUR_MAX
#define MB_CUR_MAX __thread_mb_cur_max()
