/* archive.sh makes c-ares call these in place of its own functions. */
#include <ares.h>
#include <stddef.h>

struct ares_buf;
struct ares_conn;
struct ares_llist;
struct ares_query;
typedef ares_status_t name_writer(struct ares_buf *to, struct ares_llist **earlier, ares_bool_t is_host_name,
                                  const char *name);
name_writer ares_dns_name_write, dns_write_any_name;
ares_status_t dns_skip_system_files(ares_channel_t *channel);
ares_status_t dns_parse_and_keep(const unsigned char *bytes, size_t length, unsigned flags, ares_dns_record_t **out);
ares_status_t dns_add_no_cookie(ares_dns_record_t *query, struct ares_conn *connection, const void *now);
ares_status_t dns_accept_cookie(struct ares_query *query, const ares_dns_record_t *answer, struct ares_conn *connection,
                                const void *now, void *requeue);

/* c-ares rejects the data of some valid records, and gives its caller only the decoded answer. So no record's data is
 * decoded, and the whole message is appended as the last additional record. */
ares_status_t dns_parse_and_keep(const unsigned char *bytes, size_t length, unsigned flags, ares_dns_record_t **out)
{
    enum {
        RAW = ARES_DNS_PARSE_AN_BASE_RAW | ARES_DNS_PARSE_NS_BASE_RAW | ARES_DNS_PARSE_AR_BASE_RAW |
              ARES_DNS_PARSE_AN_EXT_RAW | ARES_DNS_PARSE_NS_EXT_RAW | ARES_DNS_PARSE_AR_EXT_RAW
    };
    ares_dns_rr_t *copy = NULL;
    ares_status_t status = ares_dns_parse(bytes, length, flags | RAW, out);
    if (status == ARES_SUCCESS)
        status =
            ares_dns_record_rr_add(&copy, *out, ARES_SECTION_ADDITIONAL, "", ARES_REC_TYPE_RAW_RR, ARES_CLASS_IN, 0);
    return status == ARES_SUCCESS ? ares_dns_rr_set_bin(copy, ARES_RR_RAW_RR_DATA, bytes, length) : status;
}

/* Cookies (RFC 7873) pass between the client and the server. The client would reject one that c-ares chose. */
ares_status_t dns_add_no_cookie(ares_dns_record_t *query, struct ares_conn *connection, const void *now)
{
    return ARES_SUCCESS;
}

ares_status_t dns_accept_cookie(struct ares_query *query, const ares_dns_record_t *answer, struct ares_conn *connection,
                                const void *now, void *requeue)
{
    return ARES_SUCCESS;
}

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
