/* Shoal has no dynamic loader. Programs with optional plug-ins link, and get an error when they load one. */
#include <dlfcn.h>
#include <stddef.h>

static __thread char *last_error;

static void *refuse(void)
{
    last_error = "dynamic loading is not supported";
    return NULL;
}

void *dlopen(const char *path, int flags)
{
    return refuse();
}

void *dlsym(void *restrict library, const char *restrict name)
{
    return refuse();
}

int dlclose(void *library)
{
    refuse();
    return -1;
}

int dladdr(const void *address, Dl_info *info)
{
    return 0;
}

char *dlerror(void)
{
    char *error = last_error;
    last_error = NULL;
    return error;
}
