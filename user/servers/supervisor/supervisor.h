/* The supervisor: what runs, what is published, who waits for it. It never waits for any other process itself. */
#pragma once

#include "manifest.h"

#include <abi/ids.h>
#include <abi/process.h>
#include <abi/roles.h>
#include <bundle/tree.h>
#include <idl/supervisor.h>
#include <os/serve.h>

#define SERVICES_MAX  64u
#define INSTANCES_MAX 96u
#define PUBLISHED_MAX 160u
#define LOOKUPS_MAX   128u
#define LABEL_FIRST   2u /* label of the first instance's Budget, and serial of its process; 1 is `jobs` */
#define NO_DEVICE     UINT32_MAX
#define NO_INSTANCE   UINT32_MAX
#define BIT_TIMER     (1ull << 60)

/* Signalled when the instance ends. Instances may share a bit. */
#define BIT_ENDED(index) (1ull << (index) % 56)

_Static_assert(LABEL_FIRST + INSTANCES_MAX <= PROCESS_SERIAL_FIRST, "programs' serials come above");

enum instance_state {
    INSTANCE_WAITING = SERVICE_WAITING, /* for `names` or its terminal */
    INSTANCE_RUNNING = SERVICE_RUNNING,
    INSTANCE_BACKING_OFF = SERVICE_RESTARTING, /* until restart_ns */
    INSTANCE_ENDED = SERVICE_ENDED,
    INSTANCE_FAILED = SERVICE_FAILED
};

/* A process of a service: the only one, the one of one Device, or one that was demanded. */
struct instance {
    char name[MANIFEST_NAME_MAX + 4];
    const struct manifest *manifest;
    char argument[SUPERVISOR_DEMAND_ARGUMENT_MAX + 1]; /* of a demanded one; it follows the manifest's */
    uint32_t device;                                   /* its number at SYSTEM_DEVICE, or NO_DEVICE */
    enum instance_state state;
    handle_t budget, process;
    handle_t lasting_budget; /* HANDLE_NONE until it asks */
    uint64_t started_ns, restart_ns, backoff_ms;
    uint32_t restarts;
    uint32_t silent_starts; /* since it last published */
    char last_end[80];
    char progress[SUPERVISOR_STATE_TEXT_MAX + 1];
};

struct published {
    char name[MANIFEST_NAME_MAX + 4];
    uint32_t instance;
    handle_t endpoint; /* HANDLE_NONE: free */
    handle_t source;   /* of a service for users: the handle from which badges are minted */
};

struct waiting_lookup {
    handle_t reply; /* HANDLE_NONE: free */
    char name[MANIFEST_NAME_MAX];
};

struct supervisor {
    handle_t endpoint, notification, jobs_budget, bundle_memory;
    handle_t ends_watcher; /* the Notification of supervisor.watch_ends */
    uint64_t ends_bits;
    struct bundle_tree bundle;
    uint32_t manifest_count, instance_count;
    struct manifest manifests[SERVICES_MAX];
    struct instance instances[INSTANCES_MAX];
    struct published published[PUBLISHED_MAX];
    struct waiting_lookup lookups[LOOKUPS_MAX];
};

extern struct supervisor supervisor;
extern const struct supervisor_server supervisor_handlers;

/* Value of a key of the node's configuration; NULL: not given. */
const char *configuration_get(const char *key);

struct instance *caller_of(const struct request *r); /* or NULL */

/* lasting.c */
err_t lasting_budget(struct request *r, const struct supervisor_lasting_budget_in *in,
                     struct supervisor_lasting_budget_out *out);
err_t lasting_keep(struct request *r, const struct supervisor_keep_in *in, struct supervisor_keep_out *out);
err_t lasting_kept(struct request *r, const struct supervisor_kept_in *in, struct supervisor_kept_out *out);
err_t lasting_forget(struct request *r, const struct supervisor_forget_in *in, struct supervisor_forget_out *out);

/* demand.c */
err_t demand_serve(struct request *r, const struct supervisor_demand_in *in, struct supervisor_demand_out *out);
bool instance_is_vacant(const struct instance *instance);

/* spinning.c */
void spinning_watch(void);

/* setup.c */
void setup_kernel_policy(void);
void setup_warn_about_configuration(void);

/* plan.c: reads etc/supervisor.conf and the manifests, matches Devices, fills in the instances. */
void plan_make(void);

/* devices.c */
void devices_read(void);
const struct device_info *device_at(uint32_t index); /* NULL past the last */
const struct instance *driver_of_device(uint32_t index);
const struct instance *driver_of_class(const char *device_class, uint32_t index);
uint32_t driver_patience_ms(const char *name);
/* True if `name` is a driver whose class the manifest names as a peer. */
bool driver_is_peer(const struct manifest *m, const char *name);

/* start.c: starts the instance if what it needs is there; else it stays INSTANCE_WAITING. */
void instance_try_start(uint32_t index);
void instances_try_start(void);
uint64_t memory_limit(const struct manifest *m);
err_t instance_stop(const struct instance *instance); /* a running one; its restart policy applies */
/* When `names` is published: those that run have the handle of an earlier one. */
void instances_renew_names(void);
/* Its process has ended. */
void instance_ended(uint32_t index);
/* Starts again what has backed off for long enough, and sets the timer for the rest. */
void instances_wake(void);

/* published.c */
handle_t published_find(const char *name);
/* A new handle with the badge of the user role or of an account. */
err_t published_mint(const char *name, uint32_t user, handle_t *endpoint_out);
/* What an instance has published for a user id, or HANDLE_NONE. Only the admin role's is not a new handle. */
err_t published_by(uint32_t instance, uint32_t user, handle_t *endpoint_out);
err_t published_add(uint32_t instance, const char *name, handle_t endpoint);
void published_drop(uint32_t instance);
/* Can anything that is configured still offer this name? */
bool published_possible(const char *name);
