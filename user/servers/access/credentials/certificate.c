/* Issues certificates. A node's certificate follows from stored keys, the node's names and addresses, and the current
 * period of 90 days. So it is the same after a restart, and it is renewed without anything being stored.
 *
 * Browsers reject two different certificates that share a serial number. So the same request must give the same bytes,
 * also in another release: signatures are deterministic (RFC 6979), and the order and encoding of all fields are fixed.
 * Whatever is added to a certificate must also enter its serial number. */
#include "certificate.h"
#include "connections/connection.h"
#include "installed.h"

#include <arpa/inet.h>
#include <base/time_units.h>
#include <idl/cluster.h>
#include <idl/net.h>
#include <openssl/core_names.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <os/service.h>
#include <os/syscall.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define AUTHORITY_NAME "O=Shoal,CN=Shoal cluster authority"
#define BEGINNING      "-----BEGIN CERTIFICATE"
#define PERIOD_S       (90 * (long long)S_PER_DAY)
#define MARGIN_S                                                                                                       \
    (365 * (long long)S_PER_DAY) /* before and after the period, for wrong clocks. Apple allows 825 days in all */
#define YEAR_2020 1577836800LL
#define YEAR_2025 1735689600LL
#define YEAR_2100 4102444800LL
enum { SERIAL_BYTES = 15, NAMES_MAX = 5 + TLS_NAMES_MAX };

struct name {
    int type; /* GEN_DNS or GEN_IPADD */
    const char *text;
    struct in_addr address;
};

struct request {
    char subject[128]; /* FIELD=VALUE, separated by commas */
    time_t from, until;
    const char *scope; /* of an authority; NULL: it is unrestricted */
    size_t name_count; /* 0: the certificate is an authority's */
    struct name names[NAMES_MAX];
};

int certificate_refuse_password(char *to, int capacity, int is_writing, void *unused)
{
    return -1;
}

static EVP_PKEY *parse_key(const char *pem)
{
    BIO *text = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = text ? PEM_read_bio_PrivateKey(text, NULL, certificate_refuse_password, NULL) : NULL;
    BIO_free(text);
    return key;
}

/* Fails if any certificate in the text is damaged. They all become issuers. */
static bool parse_chain(const char *pem, struct certificate *certificate)
{
    BIO *text = BIO_new_mem_buf(pem, -1);
    certificate->issuers = sk_X509_new_null();
    bool parsed = text && certificate->issuers;
    for (const char *at = pem; parsed; at++) {
        at = strstr(at, BEGINNING "-----");
        if (!at)
            break;
        X509 *link = PEM_read_bio_X509(text, NULL, certificate_refuse_password, NULL);
        parsed = link && sk_X509_push(certificate->issuers, link);
        if (!parsed)
            X509_free(link);
    }
    BIO_free(text);
    return parsed && sk_X509_num(certificate->issuers) > 0;
}

static bool take_own(struct certificate *certificate)
{
    for (int i = 0; !certificate->own && i < sk_X509_num(certificate->issuers); i++)
        if (X509_check_private_key(sk_X509_value(certificate->issuers, i), certificate->key))
            certificate->own = sk_X509_delete(certificate->issuers, i);
    return certificate->own;
}

/* Clients accept these, and so do nodes of earlier releases. */
static bool is_supported(const EVP_PKEY *key)
{
    char curve[32];
    if (EVP_PKEY_is_a(key, "RSA"))
        return true;
    return EVP_PKEY_get_group_name(key, curve, sizeof curve, NULL) &&
           (strcmp(curve, SN_X9_62_prime256v1) == 0 || strcmp(curve, SN_secp384r1) == 0 ||
            strcmp(curve, SN_secp521r1) == 0);
}

bool certificate_parse(const char *pem, struct certificate *certificate)
{
    *certificate = (struct certificate){.key = parse_key(pem)};
    return certificate->key && is_supported(certificate->key) && parse_chain(pem, certificate) && take_own(certificate);
}

void certificate_free(struct certificate *certificate)
{
    EVP_PKEY_free(certificate->key);
    X509_free(certificate->own);
    OSSL_STACK_OF_X509_free(certificate->issuers);
}

/* An invalid date counts as long past. */
static int64_t expiry_of(const X509 *link)
{
    struct tm civil;
    return ASN1_TIME_to_tm(X509_get0_notAfter(link), &civil) ? timegm(&civil) : 0;
}

int64_t certificate_expiry_s(const struct certificate *certificate)
{
    return expiry_of(certificate->own);
}

int64_t certificate_issuers_expiry_s(const struct certificate *certificate)
{
    int64_t earliest = INT64_MAX;
    for (int i = 0; i < sk_X509_num(certificate->issuers); i++)
        if (expiry_of(sk_X509_value(certificate->issuers, i)) < earliest)
            earliest = expiry_of(sk_X509_value(certificate->issuers, i));
    return earliest;
}

/* Appends what was written to `text`. Fails if it does not fit. */
static bool append(char pem[SECRET_BYTES], BIO *text)
{
    const size_t used = strlen(pem);
    size_t bytes = 0;
    const bool fits = BIO_read_ex(text, pem + used, SECRET_BYTES - 1 - used, &bytes) && BIO_eof(text);
    pem[used + bytes] = 0;
    return fits;
}

static bool generate_key(char pem[SECRET_BYTES])
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    BIO *text = BIO_new(BIO_s_mem());
    pem[0] = 0;
    const bool made =
        key && text && PEM_write_bio_PrivateKey_traditional(text, key, NULL, NULL, 0, NULL, NULL) && append(pem, text);
    BIO_free(text);
    EVP_PKEY_free(key);
    return made;
}

/* ---- issuing ---- */

static const void *bytes_of(const struct name *name)
{
    return name->type == GEN_IPADD ? (const void *)&name->address : name->text;
}

static size_t length_of(const struct name *name)
{
    return name->type == GEN_IPADD ? sizeof name->address : strlen(name->text);
}

/* The serial number is a hash of the contents. */
static bool set_serial(X509 *draft, const struct request *r, const char *key_pem)
{
    unsigned char hash[SHA256_DIGEST_LENGTH];
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    bool hashed = md && EVP_DigestInit(md, EVP_sha256()) && EVP_DigestUpdate(md, key_pem, strlen(key_pem)) &&
                  EVP_DigestUpdate(md, r->subject, strlen(r->subject)) &&
                  EVP_DigestUpdate(md, &r->from, sizeof r->from);
    for (size_t i = 0; i < r->name_count && hashed; i++)
        hashed = EVP_DigestUpdate(md, bytes_of(&r->names[i]), length_of(&r->names[i])) && EVP_DigestUpdate(md, "", 1);
    if (r->scope)
        hashed = hashed && EVP_DigestUpdate(md, r->scope, strlen(r->scope));
    hashed = hashed && EVP_DigestFinal(md, hash, NULL);
    EVP_MD_CTX_free(md);
    if (!hashed)
        return false;
    hash[0] = (hash[0] & 0x7f) | 0x40; /* positive, and without a leading zero */
    return ASN1_STRING_set(X509_get_serialNumber(draft), hash, SERIAL_BYTES);
}

static bool set_name(X509 *draft, int (*set)(X509 *draft, const X509_NAME *name), const char *text)
{
    X509_NAME *name = X509_NAME_new();
    char *fields = strdup(text), *rest = fields;
    bool made = name && fields;
    while (made && rest) {
        char *value = strsep(&rest, ",");
        const char *field = strsep(&value, "=");
        made = value && X509_NAME_add_entry_by_txt(name, field, V_ASN1_UTF8STRING, (unsigned char *)value, -1, -1, 0);
    }
    made = made && set(draft, name);
    free(fields);
    X509_NAME_free(name);
    return made;
}

/* `value` has the syntax of x509v3_config(5). */
static bool add_extension(X509 *draft, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, NULL, draft, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    const bool added = extension && X509_add_ext(draft, extension, -1);
    X509_EXTENSION_free(extension);
    return added;
}

static bool prepend_name(GENERAL_NAMES *list, const struct name *name)
{
    GENERAL_NAME *entry = GENERAL_NAME_new();
    ASN1_STRING *value = ASN1_STRING_type_new(name->type == GEN_IPADD ? V_ASN1_OCTET_STRING : V_ASN1_IA5STRING);
    if (entry && value && ASN1_STRING_set(value, bytes_of(name), (int)length_of(name)) &&
        sk_GENERAL_NAME_unshift(list, entry)) {
        GENERAL_NAME_set0_value(entry, name->type, value);
        return true;
    }
    ASN1_STRING_free(value);
    GENERAL_NAME_free(entry);
    return false;
}

static bool add_names(X509 *draft, const struct request *r)
{
    GENERAL_NAMES *list = GENERAL_NAMES_new();
    bool added = list;
    for (size_t i = 0; i < r->name_count && added; i++)
        added = prepend_name(list, &r->names[i]);
    added = added && X509_add1_ext_i2d(draft, NID_subject_alt_name, list, 0, X509V3_ADD_DEFAULT) == 1;
    GENERAL_NAMES_free(list);
    return added;
}

/* Name constraints do not cover certificates for mail or code, so the purpose is restricted too. */
static bool add_scope(X509 *draft, const char *scope)
{
    char *constraints = scope_constraints(scope);
    const bool added = constraints && add_extension(draft, NID_name_constraints, constraints) &&
                       add_extension(draft, NID_ext_key_usage, "serverAuth");
    free(constraints);
    return added;
}

static bool add_purpose(X509 *draft, const struct request *r)
{
    if (!r->name_count)
        return add_extension(draft, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
               add_extension(draft, NID_key_usage, "critical,keyCertSign") && (!r->scope || add_scope(draft, r->scope));
    return add_extension(draft, NID_basic_constraints, "CA:FALSE") &&
           add_extension(draft, NID_key_usage, "critical,digitalSignature") &&
           add_extension(draft, NID_ext_key_usage, "critical,serverAuth") && add_names(draft, r);
}

/* A key's identifier is the SHA-1 of its public part (RFC 5280, 4.2.1.2). */
static bool add_key_identifiers(X509 *draft, const EVP_PKEY *issuer)
{
    unsigned char point[160], hash[SHA_DIGEST_LENGTH];
    size_t bytes;
    AUTHORITY_KEYID identifier = {.keyid = ASN1_OCTET_STRING_new()};
    const bool added = add_extension(draft, NID_subject_key_identifier, "hash") && identifier.keyid &&
                       EVP_PKEY_get_octet_string_param(issuer, OSSL_PKEY_PARAM_PUB_KEY, point, sizeof point, &bytes) &&
                       EVP_Digest(point, bytes, hash, NULL, EVP_sha1(), NULL) &&
                       ASN1_OCTET_STRING_set(identifier.keyid, hash, sizeof hash) &&
                       X509_add1_ext_i2d(draft, NID_authority_key_identifier, &identifier, 0, X509V3_ADD_DEFAULT) == 1;
    ASN1_OCTET_STRING_free(identifier.keyid);
    return added;
}

static bool sign(X509 *draft, EVP_PKEY *issuer)
{
    unsigned deterministic = 1;
    const OSSL_PARAM options[] = {OSSL_PARAM_uint(OSSL_SIGNATURE_PARAM_NONCE_TYPE, &deterministic), OSSL_PARAM_END};
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    const bool done = md && EVP_DigestSignInit_ex(md, NULL, "SHA256", NULL, NULL, issuer, options) > 0 &&
                      X509_sign_ctx(draft, md) > 0;
    EVP_MD_CTX_free(md);
    return done;
}

/* Appends a certificate to the private key in `pem`. */
static bool issue(char pem[SECRET_BYTES], const struct request *r, const char *issuer_pem)
{
    EVP_PKEY *key = parse_key(pem), *issuer = parse_key(issuer_pem);
    X509 *draft = X509_new();
    BIO *text = BIO_new(BIO_s_mem());
    const bool issued =
        key && issuer && draft && text && X509_set_version(draft, X509_VERSION_3) && set_serial(draft, r, pem) &&
        set_name(draft, X509_set_subject_name, r->subject) && set_name(draft, X509_set_issuer_name, AUTHORITY_NAME) &&
        ASN1_TIME_set(X509_getm_notBefore(draft), r->from) && ASN1_TIME_set(X509_getm_notAfter(draft), r->until) &&
        X509_set_pubkey(draft, key) && add_purpose(draft, r) && add_key_identifiers(draft, issuer) &&
        sign(draft, issuer) && PEM_write_bio_X509(text, draft) && append(pem, text);
    BIO_free(text);
    X509_free(draft);
    EVP_PKEY_free(issuer);
    EVP_PKEY_free(key);
    return issued;
}

/* ---- the authority ---- */

static bool certify_authority(char pem[SECRET_BYTES], const char *scope)
{
    const struct request r = {
        .subject = AUTHORITY_NAME, .from = YEAR_2020, .until = YEAR_2100 - 1, .scope = scope[0] ? scope : NULL};
    return issue(pem, &r, pem);
}

static bool generate_authority(char pem[SECRET_BYTES])
{
    return generate_key(pem) && certify_authority(pem, "");
}

/* Release 0.2 gave the signature algorithm a NULL parameter, which RFC 5758 forbids and Chromium rejects. */
static bool has_null_parameter(const char *pem)
{
    struct certificate parsed = {0};
    const bool found = parse_chain(pem, &parsed) && X509_get0_tbs_sigalg(sk_X509_value(parsed.issuers, 0))->parameter;
    certificate_free(&parsed);
    return found;
}

static void store(const char *cluster_key, const char *text)
{
    if (has_quorum())
        (void)shoal_put(shoal_cluster(), shoal_in_ms(CLUSTER_LIMIT_MS), cluster_key, text, strlen(text),
                        SHOAL_ANY_REVISION, NULL); /* the next caller tries again */
}

/* The stored certificate is never restricted. For a scope, and for a NULL parameter, it is issued anew with the same
 * key and name, so clients that trust the stored one notice nothing. */
enum secret_state authority_obtain(char pem[SECRET_BYTES])
{
    char published[SECRET_BYTES], scope[SECRET_BYTES];
    enum secret_state state = secret_obtain(SECRET_AUTHORITY, generate_authority, pem);
    char *certificate = state == SECRET_STORED ? strstr(pem, BEGINNING) : NULL;
    if (!certificate)
        return state;
    const err_t err = secret_read(SECRET_TLS_SCOPE, scope);
    if (err && err != E_NOT_FOUND)
        return SECRET_FAILED;
    if (scope[0] || has_null_parameter(pem)) {
        *certificate = 0;
        if (!certify_authority(pem, scope))
            return SECRET_FAILED;
    }
    if (has_quorum() && (secret_read(PUBLIC_AUTHORITY, published) || strcmp(published, certificate) != 0))
        store(PUBLIC_AUTHORITY, certificate);
    return state;
}

/* ---- a node's certificate ---- */

/* `name` must outlive the request. Clients reject the whole certificate if one name is outside the scope. */
static void add_name(struct request *r, const char *scope, const char *name)
{
    if (r->name_count == NAMES_MAX || !certificate_name_is_valid(name) || !scope_permits(scope, name))
        return;
    struct name *entry = &r->names[r->name_count++];
    entry->text = name;
    entry->type = inet_pton(AF_INET, name, &entry->address) == 1 ? GEN_IPADD : GEN_DNS;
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
    static const char *const keys[] = {SECRET_AUTHORITY, SECRET_TLS_KEY, SECRET_TLS_CUSTOM, SECRET_TLS_NAMES,
                                       SECRET_TLS_SCOPE};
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
    char authority[SECRET_BYTES], extra[SECRET_BYTES], scope[SECRET_BYTES], address[ADDRESS_TEXT_BYTES];
    const char *cluster_address = getenv("cluster_address");
    struct request r = {.from = YEAR_2020, .until = YEAR_2100 - 1};
    if (basis->period_start) {
        r.from = basis->period_start - MARGIN_S;
        r.until = basis->period_start + PERIOD_S + MARGIN_S;
    }
    snprintf(r.subject, sizeof r.subject, "O=Shoal,OU=%s,CN=%s", address_text(basis->address, address), basis->host);
    (void)secret_read(SECRET_TLS_SCOPE, scope);
    add_name(&r, scope, basis->host);
    add_name(&r, scope, "localhost");
    add_name(&r, scope, address);
    add_name(&r, scope, "127.0.0.1");
    if (cluster_address)
        add_name(&r, scope, cluster_address);
    (void)secret_read(SECRET_TLS_NAMES, extra);
    for (char *rest, *name = strtok_r(extra, " ", &rest); name; name = strtok_r(NULL, " ", &rest))
        add_name(&r, scope, name);
    return authority_obtain(authority) != SECRET_FAILED &&
           secret_obtain(SECRET_TLS_KEY, generate_key, pem) != SECRET_FAILED && issue(pem, &r, authority);
}

bool certificate_of_node(const struct certificate_basis *basis, struct certificate *certificate)
{
    char issued[SECRET_BYTES], *installed = NULL;
    *certificate = (struct certificate){0};
    const err_t err = installed_read(&installed);
    if (err == E_NOT_FOUND)
        return issue_to_node(basis, issued) && certificate_parse(issued, certificate);
    const bool parsed = !err && certificate_parse(installed, certificate);
    free(installed);
    return parsed;
}
