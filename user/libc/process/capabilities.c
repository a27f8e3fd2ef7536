/* Capabilities, by Linux's rules. Like ids they are nominal, and belong to the whole process. No file has any.
 * Changes are made under libc_lock. */
#include <shoal/runtime.h>
#include <unistd.h>

#include "files/files.h"
#include "ids.h"
#include "process.h"

#define ONE(capability) (1ull << (capability))
#define ALL             (ONE(CAP_LAST_CAP + 1) - 1)
#define FOR_FILES                                                                                                      \
    (ONE(CAP_CHOWN) | ONE(CAP_DAC_OVERRIDE) | ONE(CAP_DAC_READ_SEARCH) | ONE(CAP_FOWNER) | ONE(CAP_FSETID))
#define OF_ROOT                                                                                                        \
    (FOR_FILES | ONE(CAP_KILL) | ONE(CAP_SETGID) | ONE(CAP_SETUID) | ONE(CAP_SETPCAP) | ONE(CAP_NET_BIND_SERVICE) |    \
     ONE(CAP_IPC_LOCK) | ONE(CAP_IPC_OWNER) | ONE(CAP_SYS_CHROOT) | ONE(CAP_SYS_TIME))
#define SECURE_BITS  0xffu
#define SECURE_LOCKS 0xaau /* each locks the bit below it */

static struct inherited_rights kept;
static uint64_t effective, permitted;

void capabilities_start(const struct inherited_rights *from, const struct inherited_ids *user)
{
    kept = *from;
    const bool is_root = (!user->real || !user->effective) && !(from->secure_bits & SECBIT_NOROOT);
    const uint64_t regained = is_root ? ((OF_ROOT & ~from->unbounded) | from->inheritable) & ~from->withheld : 0;
    permitted = regained | from->ambient;
    effective = user->effective ? from->ambient : permitted;
}

struct inherited_rights *shoal_inherited_rights(void)
{
    (void)shoal_inherited_user(); /* calls capabilities_start */
    return &kept;
}

void capabilities_save(struct inherited_rights *to)
{
    *to = *shoal_inherited_rights();
    to->secure_bits &= ~(uint32_t)SECBIT_KEEP_CAPS;
    to->withheld = to->no_new_privileges ? ~permitted : 0;
}

struct capabilities shoal_capabilities(void)
{
    const struct inherited_rights *r = shoal_inherited_rights();
    return (struct capabilities){effective, permitted, r->inheritable, OF_ROOT & ~r->unbounded, r->ambient};
}

struct capabilities shoal_usual_capabilities(const struct shown_ids *user)
{
    return (struct capabilities){.effective = user->effective ? 0 : OF_ROOT,
                                 .permitted = user->real && user->effective && user->saved ? 0 : OF_ROOT,
                                 .bounding = OF_ROOT};
}

bool shoal_capable(unsigned capability)
{
    return shoal_capabilities().effective & ONE(capability);
}

static bool includes_root(const struct inherited_ids *ids)
{
    return !ids->real || !ids->effective || !ids->saved;
}

void capabilities_follow_user(const struct inherited_ids *from, const struct inherited_ids *to)
{
    ids_are_dropped |= !from->effective;
    if (kept.secure_bits & SECBIT_NO_SETUID_FIXUP)
        return;
    if (includes_root(from) && !includes_root(to)) {
        kept.ambient = 0;
        if (!(kept.secure_bits & SECBIT_KEEP_CAPS))
            effective = permitted = 0;
    }
    if (!from->effective != !to->effective)
        effective = to->effective ? 0 : permitted;
}

void capabilities_follow_file_user(uid_t from, uid_t to)
{
    ids_are_dropped |= !from && to;
    if (!(kept.secure_bits & SECBIT_NO_SETUID_FIXUP) && !from != !to)
        effective = to ? effective & ~FOR_FILES : effective | (permitted & FOR_FILES);
}

/* ---- capget and capset ---- */

/* 0: the version is unknown, and the header gets the preferred one. */
static unsigned count_words(cap_user_header_t header)
{
    if (header->version == _LINUX_CAPABILITY_VERSION_1)
        return 1;
    if (header->version == _LINUX_CAPABILITY_VERSION_2 || header->version == _LINUX_CAPABILITY_VERSION_3)
        return 2;
    header->version = _LINUX_CAPABILITY_VERSION_3;
    return 0;
}

static bool is_caller(pid_t pid)
{
    return !pid || pid == getpid() || pid == gettid();
}

int capget(cap_user_header_t header, cap_user_data_t sets)
{
    const unsigned words = count_words(header);
    struct capabilities c = shoal_capabilities();
    struct process_details other;
    if (!sets)
        return 0;
    if (!words || header->pid < 0)
        return libc_fail(EINVAL);
    if (!is_caller(header->pid)) {
        if (shoal_process_details(header->pid, &other))
            return -1;
        c = shoal_usual_capabilities(&other.user);
    }
    for (unsigned i = 0; i < words; i++)
        sets[i] = (struct __user_cap_data_struct){(uint32_t)(c.effective >> 32 * i), (uint32_t)(c.permitted >> 32 * i),
                                                  (uint32_t)(c.inheritable >> 32 * i)};
    return 0;
}

static bool replace_sets(const struct capabilities *wanted)
{
    const struct capabilities now = shoal_capabilities();
    const uint64_t may_inherit = now.inheritable | (now.bounding & (shoal_capable(CAP_SETPCAP) ? ALL : now.permitted));
    if ((wanted->inheritable & ~may_inherit) || (wanted->permitted & ~now.permitted) ||
        (wanted->effective & ~wanted->permitted))
        return false;
    effective = wanted->effective;
    permitted = wanted->permitted;
    kept.inheritable = wanted->inheritable;
    kept.ambient &= permitted & kept.inheritable;
    return true;
}

int capset(cap_user_header_t header, const struct __user_cap_data_struct *sets)
{
    const unsigned words = count_words(header);
    struct capabilities wanted = {0};
    if (!words || !is_caller(header->pid))
        return libc_fail(words ? EPERM : EINVAL);
    for (unsigned i = 0; i < words; i++) {
        wanted.effective |= (uint64_t)sets[i].effective << 32 * i & ALL;
        wanted.permitted |= (uint64_t)sets[i].permitted << 32 * i & ALL;
        wanted.inheritable |= (uint64_t)sets[i].inheritable << 32 * i & ALL;
    }
    libc_lock();
    const bool allowed = replace_sets(&wanted);
    libc_unlock();
    return allowed ? 0 : libc_fail(EPERM);
}

/* ---- prctl ---- */

static long control_ambient(uint64_t action, uint64_t capability)
{
    if (capability > (action == PR_CAP_AMBIENT_CLEAR_ALL ? 0 : CAP_LAST_CAP))
        return -EINVAL;
    switch (action) {
    case PR_CAP_AMBIENT_IS_SET:
        return (kept.ambient & ONE(capability)) != 0;
    case PR_CAP_AMBIENT_RAISE:
        if (!(permitted & kept.inheritable & ONE(capability)) || (kept.secure_bits & SECBIT_NO_CAP_AMBIENT_RAISE))
            return -EPERM;
        kept.ambient |= ONE(capability);
        return 0;
    case PR_CAP_AMBIENT_LOWER:
        kept.ambient &= ~ONE(capability);
        return 0;
    case PR_CAP_AMBIENT_CLEAR_ALL:
        kept.ambient = 0;
        return 0;
    default:
        return -EINVAL;
    }
}

static long set_secure_bits(uint64_t bits)
{
    const uint32_t locks = kept.secure_bits & SECURE_LOCKS;
    if (bits > SECURE_BITS || ((bits ^ kept.secure_bits) & (locks | locks >> 1)))
        return -EPERM;
    kept.secure_bits = (uint32_t)bits;
    return 0;
}

static long drop_bound(uint64_t capability)
{
    if (capability > CAP_LAST_CAP)
        return -EINVAL;
    kept.unbounded |= ONE(capability);
    return 0;
}

long capabilities_control(int option, uint64_t argument, uint64_t third, uint64_t rest)
{
    const bool privileged = shoal_capable(CAP_SETPCAP);
    switch (option) {
    case PR_GET_KEEPCAPS:
        return (kept.secure_bits & SECBIT_KEEP_CAPS) != 0;
    case PR_SET_KEEPCAPS:
        if (argument > 1)
            return -EINVAL;
        return set_secure_bits((kept.secure_bits & ~(uint32_t)SECBIT_KEEP_CAPS) | argument * SECBIT_KEEP_CAPS);
    case PR_GET_SECUREBITS:
        return kept.secure_bits;
    case PR_SET_SECUREBITS:
        if (!privileged)
            return -EPERM;
        return set_secure_bits(argument);
    case PR_CAPBSET_READ:
        return argument > CAP_LAST_CAP ? -EINVAL : (shoal_capabilities().bounding & ONE(argument)) != 0;
    case PR_CAPBSET_DROP:
        if (!privileged)
            return -EPERM;
        return drop_bound(argument);
    case PR_CAP_AMBIENT:
        if (rest)
            return -EINVAL;
        return control_ambient(argument, third);
    case PR_SET_NO_NEW_PRIVS:
        if (argument != 1 || third || rest)
            return -EINVAL;
        kept.no_new_privileges = true;
        return 0;
    case PR_GET_NO_NEW_PRIVS:
        return argument || third || rest ? -EINVAL : (long)kept.no_new_privileges;
    default:
        return -ENOSYS;
    }
}
