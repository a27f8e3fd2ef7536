/* The part of PMIx's standard ABI that pmix-server uses. The library is the image's, so the build needs none. */
#pragma once

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define PMIX_LIBRARY       "libpmix.so.2"
#define PMIX_RANK_WILDCARD (UINT32_MAX - 1)

enum { PMIX_SUCCESS = 0, PMIX_ERR_NOT_SUPPORTED = -47, PMIX_OPERATION_SUCCEEDED = -157 };
enum { PMIX_STRING = 3, PMIX_UINT32 = 14, PMIX_PROC_RANK = 40, PMIX_REGEX = 49 };

struct pmix_proc {
    char world[256];
    uint32_t rank;
};

struct pmix_info {
    uint64_t opaque[69];
};

typedef void pmix_done(int status, void *context);
typedef void pmix_gathered(int status, const char *data, size_t bytes, void *context, void (*release)(void *),
                           void *released);

/* The library answers "not supported" for a function that is NULL. */
struct pmix_module {
    void *connected;
    int (*finalized)(const struct pmix_proc *proc, void *object, pmix_done *done, void *context);
    int (*abort)(const struct pmix_proc *proc, void *object, int status, const char *message, struct pmix_proc *procs,
                 size_t count, pmix_done *done, void *context);
    int (*fence)(const struct pmix_proc *procs, size_t count, const struct pmix_info *info, size_t info_count,
                 char *data, size_t bytes, pmix_gathered *done, void *context);
    void *others[60]; /* more than any version has */
};

/* Each is PMIx_NAME. Without `done`, a call blocks. */
struct libpmix {
    const char *(*Error_string)(int status);
    int (*Info_load)(struct pmix_info *info, const char *key, const void *value, uint16_t type);
    int (*generate_regex)(const char *hosts, char **map_out);
    int (*generate_ppn)(const char *ranks, char **map_out);
    int (*server_init)(struct pmix_module *module, struct pmix_info *info, size_t count);
    int (*server_register_nspace)(const char *world, int local_ranks, struct pmix_info *info, size_t count,
                                  pmix_done *done, void *context);
    int (*server_register_client)(const struct pmix_proc *proc, uid_t user, gid_t group, void *object, pmix_done *done,
                                  void *context);
    int (*server_setup_fork)(const struct pmix_proc *proc, char ***variables);
    int (*server_finalize)(void);
};
