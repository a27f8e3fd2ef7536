/* Programs are linked statically, so dlopen always fails and dlerror says why. */
#pragma once

#define RTLD_LOCAL   0
#define RTLD_LAZY    1
#define RTLD_NOW     2
#define RTLD_GLOBAL  256
#define RTLD_DEFAULT ((void *)0)

typedef struct {
    const char *dli_fname;
    void *dli_fbase;
    const char *dli_sname;
    void *dli_saddr;
} Dl_info;

void *dlopen(const char *path, int flags);
void *dlsym(void *__restrict library, const char *__restrict name);
int dlclose(void *library);
int dladdr(const void *address, Dl_info *info);
char *dlerror(void);
