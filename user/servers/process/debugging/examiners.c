/* Who may examine a process. An examiner can make the process do anything, so it must have all its rights already:
 *
 * 1. It has the same user id or the admin role. In the shared user role, both belong to one login or task.
 * 2. Its handles permit all that the process's handles to the cluster service, the supervisor and the System permit.
 *    These come from the kernel's tables, which a program cannot falsify.
 * 3. If it has dropped its nominal ids, the process has dropped its own to the same ones.
 *
 * The process must also show a struct shown_program, which no server does. Every request checks all this. Only the
 * result of rule 2 is kept, until either side calls exec. */
#include "debuggers.h"

#include <abi/cluster.h>
#include <idl/cluster.h>
#include <os/capture.h>
#include <os/startup.h>
#include <string.h>

#include "posix/nominal_ids.h"

#define AUTHORITIES_MAX 4u /* a program usually has one */
#define HARMLESS_RIGHTS (RIGHT_DUP | RIGHT_TRANSFER | RIGHT_INFO)

struct authority {
    uint32_t classes;
    char prefix[CLUSTER_PREFIX_MAX + 1];
};

struct powers {
    uint32_t system_rights, authority_count;
    bool has_supervisor;
    bool has_more; /* than this structure describes */
    struct authority authorities[AUTHORITIES_MAX];
};

static struct sys_result handle_at(const struct child *c, uint32_t index, struct captured_handle *out, bool copies)
{
    return os_capture(os_startup_handle(STARTUP_SYSTEM), OP_CAPTURE_HANDLE, c->process, index, (uint64_t)out, copies);
}

static void add_authority(const struct child *c, uint32_t index, struct powers *p)
{
    struct authority a = {0};
    struct captured_handle h;
    const struct sys_result copy = handle_at(c, index, &h, true);
    if (copy.err || cluster_permissions_of(os_startup_handle(STARTUP_CLUSTER), DEADLINE_NEVER, (handle_t)copy.value,
                                           &a.classes, a.prefix))
        p->has_more = true;
    else if (a.classes && (h.rights & RIGHT_CALL))
        p->authorities[p->authority_count++] = a;
    if (!copy.err)
        os_handle_close((handle_t)copy.value);
}

static struct powers powers_of(const struct child *c)
{
    struct powers p = {0};
    struct handle_info supervisor = {0};
    struct captured_handle h;
    (void)os_handle_info(os_startup_handle(STARTUP_SUPERVISOR), &supervisor);
    for (uint32_t index = 0; !handle_at(c, index, &h, false).err; index++) {
        const bool is_callable = h.object.type == OBJECT_ENDPOINT && (h.rights & RIGHT_CALL);
        const bool is_kernels = is_callable && h.object.traits == TRAIT_KERNEL;
        if (h.object.type == OBJECT_SYSTEM)
            p.system_rights |= h.rights & ~(uint32_t)HARMLESS_RIGHTS;
        else if (is_callable && h.object.serial == supervisor.serial)
            p.has_supervisor |= !(h.object.traits & TRAIT_DEAD);
        else if (is_kernels && p.authority_count < AUTHORITIES_MAX)
            add_authority(c, index, &p);
        else if (is_kernels || h.object.type == OBJECT_DEVICE)
            p.has_more = true;
    }
    return p;
}

static bool can_narrow_to(const struct powers *p, const struct authority *wanted)
{
    for (const struct authority *a = p->authorities; a < p->authorities + p->authority_count; a++)
        if (!(wanted->classes & ~a->classes & ~ACCOUNT_BITS) &&
            ((a->classes & CLASS_ADMIN) || cluster_account(a->classes) == cluster_account(wanted->classes)) &&
            strncmp(wanted->prefix, a->prefix, strlen(a->prefix)) == 0)
            return true;
    return false;
}

static bool handles_cover(const struct child *examiner, const struct child *c)
{
    const struct powers own = powers_of(examiner), other = powers_of(c);
    for (uint32_t i = 0; i < other.authority_count; i++)
        if (!can_narrow_to(&own, &other.authorities[i]))
            return false;
    return !other.has_more && !(other.system_rights & ~own.system_rights) &&
           (own.has_supervisor || !other.has_supervisor);
}

struct shown_program child_program(const struct child *c)
{
    struct shown_program program;
    uint64_t magic;
    const bool shows = child_read(c, PROCESS_PARTS_VA, &magic, sizeof magic) && magic == PROCESS_PARTS_MAGIC &&
                       child_read(c, SHOWN_PROGRAM_VA, &program, sizeof program);
    return shows ? program : (struct shown_program){0};
}

bool child_has_rights_of(const struct child *examiner, struct child *c)
{
    if (examiner == c)
        return true;
    if ((examiner->user != OWNER_ADMIN && examiner->user != c->user) || child_is_service(c) ||
        (examiner->user == OWNER_USER_ROLE && !children_share_login(examiner, c)) || !ids_allow_examining(examiner, c))
        return false;
    const struct examination now = {examiner->kernel_serial, child_program(examiner).id, child_program(c).id};
    const bool is_known = now.examiner_program && now.program && memcmp(&now, &c->examined, sizeof now) == 0;
    const bool covers = is_known || handles_cover(examiner, c);
    c->examined = covers ? now : (struct examination){0};
    return covers;
}

bool child_may_examine(const struct child *examiner, struct child *c)
{
    const struct shown_program program = child_program(c);
    return examiner && program.id && child_has_rights_of(examiner, c) &&
           (!program.is_secret || examiner == c || (examiner->user == OWNER_ADMIN && !child_has_dropped_ids(examiner)));
}

struct child *examiner_calling(const struct request *r)
{
    struct child *c = child_calling(r);
    return c && c->state == CHILD_RUNNING && !r->remote && c->user == caller_user(r) ? c : NULL;
}

err_t child_to_examine(const struct request *r, uint32_t id, struct child **child_out)
{
    struct child *c = *child_out = child_of_thread(r, id);
    if (c && child_may_examine(examiner_calling(r), c))
        return E_OK;
    if (!c)
        return id && id < PROCESS_SERIAL_FIRST ? E_NOT_PERMITTED : E_NOT_FOUND;
    return child_read(c, STARTUP_VA, &(char){0}, 1) ? E_NOT_PERMITTED : E_NOT_FOUND; /* it is ending */
}
