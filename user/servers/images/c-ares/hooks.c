/* archive.sh makes c-ares call these in place of its own functions. */
#include <ares.h>
#include <stddef.h>

struct ares_buf;
struct ares_llist;
typedef ares_status_t name_writer(struct ares_buf *to, struct ares_llist **earlier, ares_bool_t is_host_name,
                                  const char *name);
name_writer ares_dns_name_write, dns_write_any_name;
ares_status_t dns_skip_system_files(ares_channel_t *channel);

/* c-ares allows only the characters of host names. The names of services and DNSSEC's records have others too.
 * Its compression can fail, before it writes, on a dot inside a label, as in an SOA record's mail address. */
ares_status_t dns_write_any_name(struct ares_buf *to, struct ares_llist **earlier, ares_bool_t is_host_name,
                                 const char *name)
{
    const ares_status_t status = ares_dns_name_write(to, earlier, ARES_FALSE, name);
    return status == ARES_EBADNAME ? ares_dns_name_write(to, NULL, ARES_FALSE, name) : status;
}

/* The network server knows the DNS servers, and a node has no /etc/resolv.conf. */
ares_status_t dns_skip_system_files(ares_channel_t *channel)
{
    return ARES_SUCCESS;
}
