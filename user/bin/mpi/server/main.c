/* pmix-server WORLD SIZE RANK,...: a Linux program that runs the server of its image's PMIx library for one node's
 * ranks. Their agent starts it with all signals blocked, and carries its data to the other nodes (<mpi/channel.h>). */
#define _GNU_SOURCE
#include "libpmix.h"

#include <assert.h>
#include <dlfcn.h>
#include <err.h>
#include <mpi/channel.h>
#include <mpi/own_user.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define INFO_MAX     12u
#define URI_VARIABLE "PMIX_SERVER_URI"

struct info_list {
    struct pmix_info items[INFO_MAX];
    size_t count;
};

static struct libpmix pmix;
static uint32_t world_size;

/* ---- the library ---- */

static void *find(const char *name)
{
    void *library = dlopen(PMIX_LIBRARY, RTLD_LAZY | RTLD_GLOBAL), *function = library ? dlsym(library, name) : NULL;
    if (!function)
        errx(1, "%s", dlerror());
    return function;
}

static void load_library(void)
{
#define LOAD(name) pmix.name = find("PMIx_" #name)
    LOAD(Error_string);
    LOAD(Info_load);
    LOAD(generate_regex);
    LOAD(generate_ppn);
    LOAD(server_init);
    LOAD(server_register_nspace);
    LOAD(server_register_client);
    LOAD(server_setup_fork);
    LOAD(server_finalize);
}

static void check(int status, const char *what)
{
    if (status != PMIX_SUCCESS && status != PMIX_OPERATION_SUCCEEDED)
        errx(1, "%s: %s", what, pmix.Error_string(status));
}

static void add(struct info_list *list, const char *key, const void *value, uint16_t type)
{
    assert(list->count < INFO_MAX);
    check(pmix.Info_load(&list->items[list->count++], key, value, type), key);
}

/* ---- requests to the agent; the caller frees the answers ---- */

static char *ask(struct channel_header *header, const void *data)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    char *answer = channel_send(STDIN_FILENO, *header, data) ? channel_receive(STDIN_FILENO, header) : NULL;
    if (!answer)
        _exit(1);
    pthread_mutex_unlock(&lock);
    return answer;
}

static char *ask_text(enum channel_kind kind, const char *text)
{
    return ask(&(struct channel_header){kind, (uint32_t)strlen(text) + 1}, text);
}

static char *list_of_all_nodes(const char *own, char separator)
{
    struct channel_header header = {CHANNEL_GATHER, (uint32_t)strlen(own) + 1};
    char *list = ask(&header, own);
    for (uint32_t i = 0; i + 1 < header.bytes; i++)
        if (!list[i])
            list[i] = separator;
    return list;
}

/* ---- calls from the library's thread ---- */

/* The linker exports this as accept(), so that the library calls it. An error can make the library stop listening, and
 * its versions survive different ones. So another user's connection becomes one whose client has already left. */
int accept_for_library(int listener, struct sockaddr *address, socklen_t *bytes);
int accept_for_library(int listener, struct sockaddr *address, socklen_t *bytes)
{
    int ends[2];
    const int client = accept_own_user(listener, address, bytes);
    if (client >= 0 || errno != ECONNABORTED)
        return client;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return -1;
    close(ends[1]);
    return ends[0];
}

/* Since this blocks, the library closes the rank's connection only when the agent knows. */
static int on_finalized(const struct pmix_proc *proc, void *object, pmix_done *done, void *context)
{
    char rank[12];
    snprintf(rank, sizeof rank, "%u", proc->rank);
    free(ask_text(CHANNEL_FINALIZED, rank));
    return PMIX_OPERATION_SUCCEEDED;
}

/* The rank exits next, which ends the others. */
static int on_abort(const struct pmix_proc *proc, void *object, int status, const char *message,
                    struct pmix_proc *procs, size_t count, pmix_done *done, void *context)
{
    done(PMIX_SUCCESS, context);
    return PMIX_SUCCESS;
}

static int on_fence(const struct pmix_proc *procs, size_t count, const struct pmix_info *info, size_t info_count,
                    char *data, size_t bytes, pmix_gathered *done, void *context)
{
    if (count != world_size && procs[0].rank != PMIX_RANK_WILDCARD) {
        warnx("a fence among only some ranks is not supported; start this program with mpirun");
        return PMIX_ERR_NOT_SUPPORTED;
    }
    struct channel_header header = {CHANNEL_GATHER, (uint32_t)bytes};
    char *all = ask(&header, data);
    done(PMIX_SUCCESS, header.bytes ? all : NULL, header.bytes, context, free, all);
    return PMIX_SUCCESS;
}

/* ---- starting ---- */

static void start_server(void)
{
    static struct pmix_module module = {.finalized = on_finalized, .abort = on_abort, .fence = on_fence};
    static struct info_list info;
    if (setenv("PMIX_MCA_gds", "hash", 1) != 0 || setenv("PMIX_MCA_psec", "native", 1) != 0) /* as the ranks are told */
        err(1, "environment");
    add(&info, "pmix.srv.nspace", PMIX_SERVER_NAME, PMIX_STRING);
    add(&info, "pmix.srv.rank", &(uint32_t){0}, PMIX_PROC_RANK);
    check(pmix.server_init(&module, info.items, info.count), "cannot start");
}

/* The library derives the place of each rank from the two maps. */
static void register_world(const char *world, const char *own_ranks)
{
    static struct info_list info;
    char host[256], *host_map, *rank_map;
    uint32_t own_count = 1;
    for (const char *at = own_ranks; *at; at++)
        if (*at == ',')
            own_count++;
    if (gethostname(host, sizeof host) != 0)
        err(1, "host name");
    char *hosts = list_of_all_nodes(host, ','), *ranks = list_of_all_nodes(own_ranks, ';');
    check(pmix.generate_regex(hosts, &host_map), "the list of nodes");
    check(pmix.generate_ppn(ranks, &rank_map), "the list of ranks");
    free(hosts);
    free(ranks);
    add(&info, "pmix.jobid", world, PMIX_STRING);
    add(&info, "pmix.job.size", &world_size, PMIX_UINT32);
    add(&info, "pmix.univ.size", &world_size, PMIX_UINT32);
    add(&info, "pmix.max.size", &world_size, PMIX_UINT32);
    add(&info, "pmix.nmap", host_map, PMIX_REGEX);
    add(&info, "pmix.pmap", rank_map, PMIX_REGEX);
    add(&info, "pmix.local.size", &own_count, PMIX_UINT32);
    check(pmix.server_register_nspace(world, (int)own_count, info.items, info.count, NULL, NULL), world);
}

static const char *port_for(const struct pmix_proc *proc)
{
    char **variables = NULL;
    check(pmix.server_setup_fork(proc, &variables), "the server's address");
    for (; *variables; variables++)
        if (strncmp(*variables, URI_VARIABLE, strlen(URI_VARIABLE)) == 0 && strstr(*variables, "tcp4://127.0.0.1:"))
            return strrchr(*variables, ':') + 1;
    errx(1, "the library does not listen on 127.0.0.1; check the PMIX_MCA_ variables");
}

int main(int argc, char **argv)
{
    struct pmix_proc proc = {0};
    if (argc != 4)
        errx(2, "start MPI programs with `run --mpi` or `srun`");
    snprintf(proc.world, sizeof proc.world, "%s", argv[1]);
    world_size = (uint32_t)strtoul(argv[2], NULL, 10);
    load_library();
    start_server();
    register_world(proc.world, argv[3]);
    for (char *rank = strsep(&argv[3], ","); rank; rank = strsep(&argv[3], ",")) {
        proc.rank = (uint32_t)strtoul(rank, NULL, 10);
        check(pmix.server_register_client(&proc, geteuid(), getegid(), NULL, NULL, NULL), "cannot register a rank");
    }
    free(ask_text(CHANNEL_LISTENING, port_for(&proc)));
    (void)poll(&(struct pollfd){.fd = STDIN_FILENO}, 1, -1); /* until it is closed */
    return pmix.server_finalize() != PMIX_SUCCESS;
}
