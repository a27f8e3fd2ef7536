/* Issues certificates. A node's certificate follows from stored keys, the node's names and address, and the current
 * period of 90 days. So it is the same after a restart, and it is renewed without anything being stored. */
#include "certificate.h"
#include "connections/connection.h"

#include <arpa/inet.h>
#include <idl/cluster.h>
#include <idl/net.h>
#include <mbedtls/oid.h>
#include <os/service.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define AUTHORITY_NAME "O=Shoal,CN=Shoal cluster authority"
#define BEGINNING      "-----BEGIN CERTIFICATE"
#define DAY_S          86400LL
#define PERIOD_S       (90 * DAY_S)
#define MARGIN_S       (365 * DAY_S) /* before and after the period, for wrong clocks. Apple allows 825 days in all */
#define YEAR_2020      1577836800LL
#define YEAR_2025      1735689600LL
#define YEAR_2100      4102444800LL
enum { SERIAL_BYTES = 15, GETENTROPY_MAX = 256, NAMES_MAX = 4 + TLS_NAMES_MAX, DNS_LABEL_MAX = 63 };

struct request {
    char subject[128];
    time_t from, until;
    size_t name_count; /* 0: the certificate is an authority's */
    mbedtls_x509_san_list names[NAMES_MAX];
    struct in_addr addresses[NAMES_MAX];
};

int random_bytes(void *unused, unsigned char *to, size_t bytes)
{
    for (size_t done = 0; done < bytes; done += GETENTROPY_MAX)
        if (getentropy(to + done, bytes - done < GETENTROPY_MAX ? bytes - done : GETENTROPY_MAX))
            return MBEDTLS_ERR_ECP_RANDOM_FAILED;
    return 0;
}

static bool parse_key(const char *pem, mbedtls_pk_context *key)
{
    mbedtls_pk_init(key);
    return mbedtls_pk_parse_key(key, (const unsigned char *)pem, strlen(pem) + 1, NULL, 0, random_bytes, NULL) == 0;
}

static bool parse_chain(const char *pem, mbedtls_x509_crt *chain)
{
    mbedtls_x509_crt_init(chain);
    return mbedtls_x509_crt_parse(chain, (const unsigned char *)pem, strlen(pem) + 1) == 0;
}

bool certificate_parse(const char *pem, struct certificate *certificate)
{
    *certificate = (struct certificate){0};
    return parse_key(pem, &certificate->key) && parse_chain(pem, &certificate->chain) &&
           mbedtls_pk_check_pair(&certificate->chain.pk, &certificate->key, random_bytes, NULL) == 0;
}

void certificate_free(struct certificate *certificate)
{
    mbedtls_pk_free(&certificate->key);
    mbedtls_x509_crt_free(&certificate->chain);
}

static int64_t expiry_of(const mbedtls_x509_crt *link)
{
    const mbedtls_x509_time *t = &link->valid_to;
    return timegm(&(struct tm){.tm_year = t->year - 1900,
                               .tm_mon = t->mon - 1,
                               .tm_mday = t->day,
                               .tm_hour = t->hour,
                               .tm_min = t->min,
                               .tm_sec = t->sec});
}

int64_t certificate_expiry_s(const struct certificate *certificate)
{
    return expiry_of(&certificate->chain);
}

int64_t certificate_chain_expiry_s(const struct certificate *certificate)
{
    int64_t earliest = INT64_MAX;
    for (const mbedtls_x509_crt *link = &certificate->chain; link; link = link->next)
        if (expiry_of(link) < earliest)
            earliest = expiry_of(link);
    return earliest;
}

static bool generate_key(char pem[SECRET_BYTES])
{
    mbedtls_pk_context key;
    mbedtls_pk_init(&key);
    bool failed = mbedtls_pk_setup(&key, mbedtls_pk_info_from_type(MBEDTLS_PK_ECKEY)) ||
                  mbedtls_ecp_gen_key(MBEDTLS_ECP_DP_SECP256R1, mbedtls_pk_ec(key), random_bytes, NULL) ||
                  mbedtls_pk_write_key_pem(&key, (unsigned char *)pem, SECRET_BYTES);
    mbedtls_pk_free(&key);
    return !failed;
}

/* ---- issuing ---- */

/* The serial number is a hash of the contents: browsers reject two certificates that share one. */
static int set_serial(mbedtls_x509write_cert *draft, const struct request *r, const char *key_pem)
{
    unsigned char hash[32];
    mbedtls_md_context_t md;
    mbedtls_md_init(&md);
    int error = mbedtls_md_setup(&md, mbedtls_md_info_from_type(MBEDTLS_MD_SHA256), 0) || mbedtls_md_starts(&md) ||
                mbedtls_md_update(&md, (const unsigned char *)key_pem, strlen(key_pem)) ||
                mbedtls_md_update(&md, (const unsigned char *)r->subject, strlen(r->subject)) ||
                mbedtls_md_update(&md, (const unsigned char *)&r->from, sizeof r->from);
    for (size_t i = 0; i < r->name_count && !error; i++) {
        const mbedtls_x509_buf *name = &r->names[i].node.san.unstructured_name;
        error = mbedtls_md_update(&md, name->p, name->len) || mbedtls_md_update(&md, (const unsigned char *)"", 1);
    }
    error = error || mbedtls_md_finish(&md, hash);
    mbedtls_md_free(&md);
    if (error)
        return error;
    hash[0] = (hash[0] & 0x7f) | 0x40; /* positive, and without a leading zero */
    return mbedtls_x509write_crt_set_serial_raw(draft, hash, SERIAL_BYTES);
}

static int set_validity(mbedtls_x509write_cert *draft, const struct request *r)
{
    char from[MBEDTLS_X509_RFC5280_UTC_TIME_LEN], until[sizeof from];
    struct tm civil;
    strftime(from, sizeof from, "%Y%m%d%H%M%S", gmtime_r(&r->from, &civil));
    strftime(until, sizeof until, "%Y%m%d%H%M%S", gmtime_r(&r->until, &civil));
    return mbedtls_x509write_crt_set_validity(draft, from, until);
}

static int set_purpose(mbedtls_x509write_cert *draft, const struct request *r)
{
    static unsigned char server_auth[] = MBEDTLS_OID_SERVER_AUTH;
    const mbedtls_asn1_sequence usage = {.buf = {MBEDTLS_ASN1_OID, sizeof server_auth - 1, server_auth}};
    if (!r->name_count)
        return mbedtls_x509write_crt_set_basic_constraints(draft, 1, 0) ||
               mbedtls_x509write_crt_set_key_usage(draft, MBEDTLS_X509_KU_KEY_CERT_SIGN);
    return mbedtls_x509write_crt_set_basic_constraints(draft, 0, -1) ||
           mbedtls_x509write_crt_set_key_usage(draft, MBEDTLS_X509_KU_DIGITAL_SIGNATURE) ||
           mbedtls_x509write_crt_set_ext_key_usage(draft, &usage) ||
           mbedtls_x509write_crt_set_subject_alternative_name(draft, r->names);
}

/* Appends a certificate to the private key in `pem`. */
static bool issue(char pem[SECRET_BYTES], const struct request *r, const char *issuer_pem)
{
    mbedtls_pk_context key = {0}, issuer = {0};
    mbedtls_x509write_cert draft;
    size_t used = strlen(pem);
    mbedtls_x509write_crt_init(&draft);
    mbedtls_x509write_crt_set_md_alg(&draft, MBEDTLS_MD_SHA256);
    mbedtls_x509write_crt_set_subject_key(&draft, &key);
    mbedtls_x509write_crt_set_issuer_key(&draft, &issuer);
    bool failed =
        !parse_key(pem, &key) || !parse_key(issuer_pem, &issuer) || set_serial(&draft, r, pem) ||
        set_purpose(&draft, r) || mbedtls_x509write_crt_set_subject_name(&draft, r->subject) ||
        mbedtls_x509write_crt_set_issuer_name(&draft, AUTHORITY_NAME) || set_validity(&draft, r) ||
        mbedtls_x509write_crt_set_subject_key_identifier(&draft) ||
        mbedtls_x509write_crt_set_authority_key_identifier(&draft) ||
        mbedtls_x509write_crt_pem(&draft, (unsigned char *)pem + used, SECRET_BYTES - used, random_bytes, NULL);
    mbedtls_x509write_crt_free(&draft);
    mbedtls_pk_free(&key);
    mbedtls_pk_free(&issuer);
    return !failed;
}

/* ---- the authority ---- */

static bool certify_authority(char pem[SECRET_BYTES])
{
    return issue(pem, &(struct request){.subject = AUTHORITY_NAME, .from = YEAR_2020, .until = YEAR_2100 - 1}, pem);
}

static bool generate_authority(char pem[SECRET_BYTES])
{
    return generate_key(pem) && certify_authority(pem);
}

/* Release 0.2 gave the signature algorithm a NULL parameter, which RFC 5758 forbids and Chromium rejects. */
static bool has_null_parameter(const char *pem)
{
    static const char algorithm[] = MBEDTLS_OID_ECDSA_SHA256 "\x05"; /* with its terminating zero */
    mbedtls_x509_crt chain;
    bool found = parse_chain(pem, &chain) && memmem(chain.raw.p, chain.raw.len, algorithm, sizeof algorithm);
    mbedtls_x509_crt_free(&chain);
    return found;
}

static void store(const char *cluster_key, const char *text)
{
    if (has_quorum())
        (void)shoal_put(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), cluster_key, text, strlen(text),
                        SHOAL_ANY_REVISION, NULL); /* the next caller tries again */
}

/* Such a certificate is issued anew with the same key and name, so clients that trust the old one notice nothing. */
enum secret_state authority_obtain(char pem[SECRET_BYTES])
{
    char published[SECRET_BYTES];
    enum secret_state state = secret_obtain(SECRET_AUTHORITY, generate_authority, pem);
    char *certificate = state == SECRET_STORED ? strstr(pem, BEGINNING) : NULL;
    if (!certificate)
        return state;
    if (has_null_parameter(pem)) {
        *certificate = 0;
        if (!certify_authority(pem))
            return SECRET_FAILED;
    }
    if (has_quorum() && (secret_read(PUBLIC_AUTHORITY, published) || strcmp(published, certificate) != 0))
        store(PUBLIC_AUTHORITY, certificate);
    return state;
}

/* ---- a node's certificate ---- */

bool certificate_name_is_valid(const char *name)
{
    static const char characters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-";
    if (!name[strspn(name, "0123456789.")])
        return inet_pton(AF_INET, name, &(struct in_addr){0}) == 1;
    for (const char *label = strncmp(name, "*.", 2) == 0 ? name + 2 : name;; label++) {
        size_t length = strspn(label, characters);
        if (!length || length > DNS_LABEL_MAX || label[0] == '-' || label[length - 1] == '-')
            return false;
        label += length;
        if (*label != '.')
            return !*label;
    }
}

/* `name` must outlive the request. */
static void add_name(struct request *r, char *name)
{
    if (r->name_count == NAMES_MAX || !certificate_name_is_valid(name))
        return;
    mbedtls_x509_san_list *entry = &r->names[r->name_count];
    struct in_addr *address = &r->addresses[r->name_count];
    const bool is_address = inet_pton(AF_INET, name, address) == 1;
    entry->node.type = is_address ? MBEDTLS_X509_SAN_IP_ADDRESS : MBEDTLS_X509_SAN_DNS_NAME;
    entry->node.san.unstructured_name = (mbedtls_x509_buf){.len = is_address ? sizeof *address : strlen(name),
                                                           .p = is_address ? (void *)address : (void *)name};
    if (r->name_count++)
        entry[-1].next = entry;
}

static uint32_t own_address(void)
{
    char text[NET_STATUS_TEXT_MAX + 1];
    uint32_t ipv4 = 0;
    handle_t net;
    if (os_lookup("net", DEADLINE_NEVER, &net) == E_OK) {
        net_status(net, DEADLINE_NEVER, &ipv4, NULL, NULL, NULL, text);
        os_handle_close(net);
    }
    return ipv4;
}

void certificate_basis_read(struct certificate_basis *basis)
{
    static const char *const keys[] = {SECRET_AUTHORITY, SECRET_TLS_KEY, SECRET_TLS_CUSTOM, SECRET_TLS_NAMES};
    char value[SECRET_BYTES];
    memset(basis, 0, sizeof *basis);
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++)
        (void)cluster_get_local(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), keys[i], &basis->revisions[i], value,
                                SHOAL_VALUE_MAX, NULL);
    const time_t now = time(NULL);
    basis->period_start = now < YEAR_2025 ? 0 : now - now % PERIOD_S;
    basis->address = own_address();
    gethostname(basis->host, sizeof basis->host - 1);
}

/* A clock that was never set gives no period. Then the certificate lasts as long as the authority. */
static bool issue_to_node(const struct certificate_basis *basis, char pem[SECRET_BYTES])
{
    char authority[SECRET_BYTES], extra[SECRET_BYTES], host[sizeof basis->host], address[ADDRESS_TEXT_BYTES];
    struct request r = {.from = YEAR_2020, .until = YEAR_2100 - 1};
    if (basis->period_start) {
        r.from = basis->period_start - MARGIN_S;
        r.until = basis->period_start + PERIOD_S + MARGIN_S;
    }
    snprintf(r.subject, sizeof r.subject, "O=Shoal,OU=%s,CN=%s", address_text(basis->address, address), basis->host);
    add_name(&r, strcpy(host, basis->host));
    add_name(&r, "localhost");
    add_name(&r, address);
    add_name(&r, "127.0.0.1");
    (void)secret_read(SECRET_TLS_NAMES, extra);
    for (char *rest, *name = strtok_r(extra, " ", &rest); name; name = strtok_r(NULL, " ", &rest))
        add_name(&r, name);
    return authority_obtain(authority) != SECRET_FAILED &&
           secret_obtain(SECRET_TLS_KEY, generate_key, pem) != SECRET_FAILED && issue(pem, &r, authority);
}

bool certificate_of_node(const struct certificate_basis *basis, struct certificate *certificate)
{
    char pem[SECRET_BYTES];
    *certificate = (struct certificate){0};
    return (secret_read(SECRET_TLS_CUSTOM, pem) == E_OK || issue_to_node(basis, pem)) &&
           certificate_parse(pem, certificate);
}
