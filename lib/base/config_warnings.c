/* Settings that parse, but that cannot do what their author meant. They stop no boot, but the tools refuse an address
 * that cannot work. */
#include <base/config.h>
#include <base/mem.h>

/* `lines` has one for each key. */
static uint32_t line_in(const struct config *c, const uint32_t *lines, const char *key)
{
    const char *name, *value;
    for (uint32_t place = 0; config_at(c, place, &name, &value); place++)
        if (strcmp(name, key) == 0)
            return lines[place];
    return 0;
}

uint32_t config_line(const struct config *c, const char *key)
{
    return line_in(c, c->lines, key);
}

uint32_t config_replaced_line(const struct config *c, const char *key)
{
    return line_in(c, c->replaced, key);
}

static uint32_t take_number(const char **at)
{
    uint32_t value = 0;
    for (; **at >= '0' && **at <= '9'; ++*at)
        value = value * 10 + (uint32_t)(**at - '0');
    return value;
}

/* Leaves *at behind the address. */
static uint32_t take_ipv4(const char **at)
{
    uint32_t address = take_number(at);
    while (**at == '.') {
        ++*at;
        address = address << 8 | take_number(at);
    }
    return address;
}

static const char *name_fault(const struct config *c)
{
    const char *name = config_value(c, "node"), *end = name;
    if (!name)
        return NULL;
    if (strcmp(name, "all") == 0)
        return "`on all` means every node, so it cannot select a node named all";
    take_number(&end);
    return *end ? NULL : "commands read this name as a node number, which may be another node's";
}

/* False: the address comes from DHCP. */
static bool fixed_address(const struct config *c, uint32_t *address_out, uint32_t *host_mask_out)
{
    const char *at = config_value(c, "address");
    if (!at || strcmp(at, "dhcp") == 0)
        return false;
    *address_out = take_ipv4(&at);
    at++;
    *host_mask_out = (uint32_t)((uint64_t)UINT32_MAX >> take_number(&at));
    return true;
}

static const char *host_fault(uint32_t address, uint32_t host_mask)
{
    if (address >> 24 == 0 || address >> 24 == 127 || address >> 24 >= 224)
        return "this is a reserved, loopback or multicast address, which other nodes cannot reach";
    if (host_mask > 1 && (address & host_mask) == 0)
        return "this is the address of the subnet, not of a host in it";
    return host_mask > 1 && (address & host_mask) == host_mask ? "this is the subnet's broadcast address" : NULL;
}

static const char *address_fault(const struct config *c)
{
    uint32_t address, host_mask;
    return fixed_address(c, &address, &host_mask) ? host_fault(address, host_mask) : NULL;
}

static const char *cluster_address_fault(const struct config *c)
{
    const char *text = config_value(c, "cluster_address");
    uint32_t own, host_mask;
    if (!text)
        return NULL;
    const uint32_t address = take_ipv4(&text);
    if (!fixed_address(c, &own, &host_mask))
        return host_fault(address, 0);
    if (address == own)
        return "the cluster address must differ from every node's `address`";
    return host_fault(address, (address ^ own) & ~host_mask ? 0 : host_mask);
}

/* Nodes in another subnet may hold it. */
static const char *cluster_subnet_fault(const struct config *c)
{
    const char *text = config_value(c, "cluster_address");
    uint32_t own, host_mask;
    if (!text || !fixed_address(c, &own, &host_mask) || !((take_ipv4(&text) ^ own) & ~host_mask))
        return NULL;
    return "the cluster address is outside the subnet of `address`, so this node cannot hold it";
}

static const char *gateway_fault(const struct config *c)
{
    const char *gateway = config_value(c, "gateway");
    uint32_t address, host_mask;
    if (!gateway || !fixed_address(c, &address, &host_mask))
        return NULL;
    return (address ^ take_ipv4(&gateway)) & ~host_mask ? "the gateway is outside the subnet of `address`" : NULL;
}

static const char *lease_fault(const struct config *c)
{
    int64_t lease_ms = 5000, election_ms = 1000;
    config_number(c, "lease_ms", &lease_ms);
    config_number(c, "election_ms", &election_ms);
    return lease_ms < election_ms ? "lease_ms is below election_ms, so every election freezes tasks and lock holders"
                                  : NULL;
}

static const char *watchdog_fault(const struct config *c)
{
    const bool is_alone = config_value(c, "watchdog_s") && !config_value(c, "watchdog");
    return is_alone ? "the watchdog is off; add `watchdog = auto`" : NULL;
}

const char *config_address_fault(const struct config *c, uint32_t *line_out)
{
    const char *own = address_fault(c);
    *line_out = config_line(c, own ? "address" : "cluster_address");
    return own ? own : cluster_address_fault(c);
}

void config_warnings(const struct config *c, void (*warn)(void *context, uint32_t line, const char *text),
                     void *context)
{
    const struct {
        const char *key, *fault;
    } checks[] = {{"node", name_fault(c)},
                  {"address", address_fault(c)},
                  {"gateway", gateway_fault(c)},
                  {"cluster_address", cluster_address_fault(c)},
                  {"cluster_address", cluster_subnet_fault(c)},
                  {"watchdog_s", watchdog_fault(c)},
                  {config_value(c, "lease_ms") ? "lease_ms" : "election_ms", lease_fault(c)}};
    for (size_t i = 0; i < sizeof checks / sizeof checks[0]; i++)
        if (checks[i].fault)
            warn(context, config_line(c, checks[i].key), checks[i].fault);
}
