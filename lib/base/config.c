#include <base/ascii.h>
#include <base/config.h>
#include <base/format.h>
#include <base/mem.h>
#include <base/saved_text.h>

enum config_kind {
    CONFIG_TEXT,    /* anything printable */
    CONFIG_NAME,    /* up to 31 of: letters, digits, . _ - / */
    CONFIG_CHOICE,  /* one of the words in detail */
    CONFIG_WORDS,   /* several of them, by commas or blanks */
    CONFIG_NUMBER,  /* decimal, in the range in detail */
    CONFIG_ADDRESS, /* dhcp or IPv4 with prefix length */
    CONFIG_IPV4,
    CONFIG_MACHINES, /* MAC addresses or UUIDs, by commas */
    CONFIG_COMMAND,  /* text in which # and quotes are literal */
    CONFIG_DISK,     /* auto, none or serial:TEXT */
    CONFIG_MAC,
    CONFIG_IPV4_LIST,
    CONFIG_ENDPOINT, /* IPv4:PORT */
    CONFIG_HEX_32,   /* 32 bytes in hexadecimal */
    CONFIG_HOSTS,    /* up to HOSTS_MAX DNS names or IPv4 addresses */
    CONFIG_HOST_PORT,
    CONFIG_LABELS, /* KEY=VALUE, by commas or blanks */
};

struct key {
    const char *name;
    enum config_kind kind;
    const char *detail, *text;
};

static const struct key keys[] = {
#define KEY(name, kind, detail, text) {#name, kind, detail, text},
#include "config_keys.def"
#undef KEY
};
#define KEY_COUNT (sizeof keys / sizeof keys[0])
_Static_assert(KEY_COUNT <= CONFIG_KEYS_MAX, "config.h");

#define NAME_MAX   31u
#define SERIAL_MAX 40u
#define MAC_LENGTH 17u
#define HOSTS_MAX  3u
#define HOST_MAX   253u
#define LABELS_MAX 254u

/* A piece of the text being parsed. */
struct piece {
    const char *p;
    size_t n;
};

static bool blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r';
}
static bool digit(char c)
{
    return c >= '0' && c <= '9';
}
static bool hex(char c)
{
    return digit(c) || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
}
static bool letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool one_of(char c, const char *set)
{
    while (*set && *set != c)
        set++;
    return *set != 0;
}

static struct piece trim(struct piece s)
{
    while (s.n && blank(s.p[0]))
        s.p++, s.n--;
    while (s.n && blank(s.p[s.n - 1]))
        s.n--;
    return s;
}

/* Takes what lies before the next separator (or all) off *rest. False: nothing is left. */
static bool next_piece(struct piece *rest, const char *separators, struct piece *out)
{
    if (!rest->p)
        return false;
    size_t i = 0;
    while (i < rest->n && !one_of(rest->p[i], separators))
        i++;
    *out = (struct piece){rest->p, i};
    *rest = i < rest->n ? (struct piece){rest->p + i + 1, rest->n - i - 1} : (struct piece){NULL, 0};
    return true;
}

static bool same_ignoring_case(struct piece a, struct piece b)
{
    for (size_t i = 0; i < a.n && i < b.n; i++)
        if (ascii_lower(a.p[i]) != ascii_lower(b.p[i]))
            return false;
    return a.n == b.n;
}

static bool equal(struct piece s, const char *text)
{
    return same_ignoring_case(s, (struct piece){text, strlen(text)});
}

static bool number(struct piece s, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < s.n; i++) {
        if (!digit(s.p[i]) || i >= 9)
            return false;
        *out = *out * 10 + (uint64_t)(s.p[i] - '0');
    }
    return s.n > 0;
}

static bool signed_number(struct piece s, int64_t *out)
{
    uint64_t value;
    bool negative = s.n && s.p[0] == '-';
    if (!number((struct piece){s.p + negative, s.n - negative}, &value))
        return false;
    *out = negative ? -(int64_t)value : (int64_t)value;
    return true;
}

static bool in_range(struct piece s, const char *range)
{
    int64_t value, low, high;
    struct piece rest = {range, strlen(range)}, a, to, b;
    return next_piece(&rest, " ", &a) && next_piece(&rest, " ", &to) && next_piece(&rest, " ", &b) &&
           signed_number(a, &low) && signed_number(b, &high) && signed_number(s, &value) && value >= low &&
           value <= high;
}

static bool is_choice(struct piece s, const char *choices)
{
    struct piece rest = {choices, strlen(choices)}, choice;
    while (next_piece(&rest, "|", &choice))
        if (same_ignoring_case(s, choice))
            return true;
    return false;
}

static bool is_ipv4(struct piece s)
{
    struct piece part;
    uint64_t value;
    uint32_t parts = 0;
    while (next_piece(&s, ".", &part))
        if (parts++ == 4 || !number(part, &value) || value > 255)
            return false;
    return parts == 4;
}

static bool is_address(struct piece s)
{
    struct piece address, prefix;
    return equal(s, "dhcp") || (next_piece(&s, "/", &address) && next_piece(&s, "/", &prefix) && !s.p &&
                                is_ipv4(address) && in_range(prefix, "1 to 32"));
}

/* aa:bb:cc:dd:ee:ff, or 8-4-4-4-12 hexadecimal digits. */
static bool is_machine(struct piece s)
{
    static const uint8_t uuid_groups[] = {8, 4, 4, 4, 12};
    bool mac = s.n == MAC_LENGTH;
    if (!mac && s.n != 36)
        return false;
    for (size_t i = 0, group = 0, left = mac ? 2 : uuid_groups[0]; i < s.n; i++) {
        if (left == 0) {
            if (s.p[i] != '-' && !(mac && s.p[i] == ':'))
                return false;
            left = mac ? 2 : uuid_groups[++group];
            continue;
        }
        if (!hex(s.p[i]))
            return false;
        left--;
    }
    return true;
}

static bool is_list(struct piece s, const char *separators, bool (*good)(struct piece, const char *),
                    const char *detail)
{
    struct piece part;
    uint32_t count = 0;
    while (next_piece(&s, separators, &part)) {
        part = trim(part);
        if (part.n == 0 && (separators[1] || !s.p))
            continue;
        count++;
        if (!good(part, detail))
            return false;
    }
    return count > 0;
}

static bool good_machine(struct piece s, const char *detail)
{
    return is_machine(s);
}

static bool is_text(struct piece s)
{
    for (size_t i = 0; i < s.n; i++)
        if ((unsigned char)s.p[i] < ' ' && s.p[i] != '\t')
            return false;
    return s.n > 0;
}

static bool good_ipv4(struct piece s, const char *detail)
{
    return is_ipv4(s);
}

static bool is_endpoint(struct piece s)
{
    struct piece address;
    return next_piece(&s, ":", &address) && is_ipv4(address) && s.p && in_range(s, "1 to 65535");
}

static bool is_made_of(struct piece s, const char *others)
{
    for (size_t i = 0; i < s.n; i++)
        if (!letter(s.p[i]) && !digit(s.p[i]) && !one_of(s.p[i], others))
            return false;
    return s.n > 0;
}

static bool is_hex(struct piece s)
{
    for (size_t i = 0; i < s.n; i++)
        if (!hex(s.p[i]))
            return false;
    return true;
}

static bool is_numeric(struct piece s)
{
    for (size_t i = 0; i < s.n; i++)
        if (!digit(s.p[i]) && s.p[i] != '.')
            return false;
    return true;
}

/* Words that people write for a switch, or copy from ntp.conf, are not taken for names. */
static bool good_host(struct piece s, const char *detail)
{
    struct piece rest = s, label;
    if (is_choice(s, "off|on|no|yes|false|true|none|auto|default|dhcp|server|pool|iburst|prefer|0.0.0.0"))
        return false;
    if (is_numeric(s))
        return is_ipv4(s);
    while (next_piece(&rest, ".", &label))
        if (!is_made_of(label, "-_") && (label.n || rest.p))
            return false;
    return s.n <= HOST_MAX;
}

static bool is_hosts(struct piece s)
{
    struct piece rest = s, host;
    uint32_t count = 0;
    while (next_piece(&rest, ", ", &host))
        count += host.n > 0;
    return count <= HOSTS_MAX && is_list(s, ", ", good_host, "");
}

static bool is_host_port(struct piece s)
{
    struct piece host;
    return next_piece(&s, ":", &host) && good_host(host, "") && (!s.p || in_range(s, "1 to 65535"));
}

static bool good_label(struct piece s, const char *detail)
{
    struct piece key;
    return next_piece(&s, "=", &key) && is_made_of(key, "._-") && is_made_of(s, "._-") &&
           !(key.n == 4 && memcmp(key.p, "node", 4) == 0);
}

static bool is_disk(struct piece s)
{
    struct piece word;
    return is_choice(s, "auto|none") ||
           (next_piece(&s, ":", &word) && equal(word, "serial") && is_text(trim(s)) && trim(s).n <= SERIAL_MAX);
}

static bool is_good(const struct key *k, struct piece s)
{
    switch (k->kind) {
    case CONFIG_DISK:
        return is_disk(s);
    case CONFIG_MAC:
        return s.n == MAC_LENGTH && is_machine(s);
    case CONFIG_IPV4_LIST:
        return is_list(s, ", ", good_ipv4, "");
    case CONFIG_ENDPOINT:
        return is_endpoint(s);
    case CONFIG_HEX_32:
        return s.n == 64 && is_hex(s);
    case CONFIG_COMMAND:
    case CONFIG_TEXT:
        return is_text(s);
    case CONFIG_NAME:
        return is_made_of(s, "._-/") && s.n <= NAME_MAX;
    case CONFIG_HOSTS:
        return equal(s, "off") || is_hosts(s);
    case CONFIG_HOST_PORT:
        return equal(s, "off") || is_host_port(s);
    case CONFIG_LABELS:
        return s.n <= LABELS_MAX && is_list(s, ", ", good_label, "");
    case CONFIG_CHOICE:
        return is_choice(s, k->detail);
    case CONFIG_WORDS:
        return is_list(s, ", ", is_choice, k->detail);
    case CONFIG_NUMBER:
        return in_range(s, k->detail);
    case CONFIG_ADDRESS:
        return is_address(s);
    case CONFIG_IPV4:
        return is_ipv4(s);
    case CONFIG_MACHINES:
        return is_list(s, ",", good_machine, "");
    }
    return false;
}

static const struct key *find_key(struct piece name)
{
    for (size_t i = 0; i < KEY_COUNT; i++)
        if (equal(name, keys[i].name))
            return &keys[i];
    return NULL;
}

/* For messages: enough of it to be recognized. */
static int shown(struct piece s)
{
    return (int)(s.n < 80 ? s.n : 80);
}

static void list_keys(char *to, size_t room)
{
    size_t used = 0;
    for (size_t i = 0; i < KEY_COUNT && used < room; i++)
        used += (size_t)base_format(to + used, room - used, " %s", keys[i].name);
}

static void say_bad_value(struct config_error *e, const struct key *k, struct piece value)
{
    const char *takes = k->kind == CONFIG_NAME ? "up to 31 letters, digits and ._-/" : k->detail;
    if (takes[0])
        base_format(e->text, sizeof e->text, "'%.*s' is not a valid value for '%s' (%s); it takes %s", shown(value),
                    value.p, k->name, k->text, takes);
    else
        base_format(e->text, sizeof e->text, "'%.*s' is not a valid value for '%s' (%s)", shown(value), value.p,
                    k->name, k->text);
}

/* Other software reads 010 as octal, so such an address is ambiguous. */
static bool check_leading_zeros(struct piece value, struct config_error *e)
{
    struct piece rest = value, part;
    while (next_piece(&rest, ".,/: ", &part)) {
        bool octet = part.p == value.p || !one_of(part.p[-1], "/:");
        if (octet && part.n > 1 && part.p[0] == '0') {
            base_format(e->text, sizeof e->text, "'%.*s' has a leading zero in '%.*s'; remove it", shown(value),
                        value.p, shown(part), part.p);
            return false;
        }
    }
    return true;
}

static bool check_numeric_hosts(struct piece list, struct config_error *e)
{
    for (struct piece host; next_piece(&list, ", :", &host);)
        if (is_ipv4(host) && !check_leading_zeros(host, e))
            return false;
    return true;
}

static bool check_no_repeats(struct piece list, struct config_error *e)
{
    struct piece entry, later;
    while (next_piece(&list, ",", &entry)) {
        entry = trim(entry);
        for (struct piece rest = list; next_piece(&rest, ",", &later);) {
            if (same_ignoring_case(entry, trim(later))) {
                base_format(e->text, sizeof e->text, "the voter %.*s is listed twice", shown(entry), entry.p);
                return false;
            }
        }
    }
    return true;
}

/* Easily taken for ASCII: typographic quotes and dashes. */
static bool check_ascii(struct piece s, struct config_error *e)
{
    for (size_t i = 0; i < s.n; i++) {
        if ((unsigned char)s.p[i] >= 0x80) {
            base_format(
                e->text, sizeof e->text,
                "'%.*s' contains a character that is not ASCII (byte 0x%x), such as a typographic quote or dash",
                shown(s), s.p, (unsigned char)s.p[i]);
            return false;
        }
    }
    return true;
}

static bool is_free_text(const struct key *k)
{
    return k->kind == CONFIG_TEXT || k->kind == CONFIG_COMMAND;
}

/* Gives a valid value its one spelling: lower case where case does not matter, and MAC addresses with colons. */
static void normalize(const struct key *k, char *value, size_t length)
{
    struct piece rest = {value, length}, entry;
    if (is_free_text(k) || k->kind == CONFIG_NAME || k->kind == CONFIG_LABELS)
        return;
    for (size_t i = 0; i < length && !(k->kind == CONFIG_DISK && value[i] == ':'); i++)
        value[i] = ascii_lower(value[i]);
    while ((k->kind == CONFIG_MAC || k->kind == CONFIG_MACHINES) && next_piece(&rest, ", \t", &entry))
        for (size_t i = 2; entry.n == MAC_LENGTH && i < MAC_LENGTH; i += 3)
            value[(size_t)(entry.p - value) + i] = ':';
}

/* Whether a later value says all that the earlier one did. Free text may repeat it within a list. */
static bool keeps(const struct key *k, const char *later, const char *earlier)
{
    const size_t length = strlen(earlier), room = strlen(later);
    for (size_t at = 0; at + length <= room && (k->kind == CONFIG_TEXT || length == room); at++)
        if (memcmp(later + at, earlier, length) == 0)
            return true;
    return false;
}

static bool store(struct config *c, const struct key *k, struct piece value, struct config_error *e)
{
    char *copy = c->pool + c->used;
    bool has_addresses = k->kind == CONFIG_ADDRESS || k->kind == CONFIG_IPV4 || k->kind == CONFIG_IPV4_LIST ||
                         k->kind == CONFIG_ENDPOINT;
    for (size_t i = 0; i < value.n; i++) /* it may lie further on in the pool */
        copy[i] = value.p[i];
    copy[value.n] = 0;
    value.p = copy;
    normalize(k, copy, value.n);
    if (has_addresses && !check_leading_zeros(value, e))
        return false;
    if ((k->kind == CONFIG_HOSTS || k->kind == CONFIG_HOST_PORT) && !check_numeric_hosts(value, e))
        return false;
    if (equal((struct piece){"voters", 6}, k->name) && !check_no_repeats((struct piece){copy, value.n}, e))
        return false;
    const size_t place = (size_t)(k - keys);
    if (c->values[place] && !c->replaced[place] && !keeps(k, copy, c->values[place]))
        c->replaced[place] = c->lines[place];
    c->values[place] = copy;
    c->lines[place] = e->line;
    c->used += (uint32_t)value.n + 1;
    return true;
}

/* The offset of the quote that closes a quoted value, or 0. */
static size_t closing_quote(struct piece s)
{
    const struct piece value = trim(s);
    for (size_t i = 1; i < value.n && one_of(value.p[0], "\"'"); i++)
        if (value.p[i] == value.p[0])
            return (size_t)(value.p - s.p) + i;
    return 0;
}

/* Without a trailing comment and enclosing quotes. */
static struct piece bare_value(struct piece s)
{
    for (size_t i = closing_quote(s) + 1; i < s.n; i++)
        if (s.p[i] == '#' && blank(s.p[i - 1]))
            s.n = i;
    s = trim(s);
    bool quoted = s.n >= 2 && one_of(s.p[0], "\"'") && s.p[s.n - 1] == s.p[0];
    return quoted ? (struct piece){s.p + 1, s.n - 2} : s;
}

/* Lines end in LF, CR LF or CR. Any line may begin with a byte order mark, since files get concatenated. */
static bool next_line(struct piece *rest, struct piece *line)
{
    if (!next_piece(rest, "\r\n", line))
        return false;
    if (rest->n && rest->p[-1] == '\r' && rest->p[0] == '\n')
        rest->p++, rest->n--;
    size_t mark = saved_utf8_mark(line->p, line->n);
    *line = (struct piece){line->p + mark, line->n - mark};
    return true;
}

/* Copies a line to the free part of the pool, with spaces for no-break spaces. A command stays as it is. */
static struct piece with_plain_spaces(struct config *c, struct piece line)
{
    struct piece plain = {c->pool + c->used, 0};
    bool is_command = false, literal = false;
    for (size_t i = 0; i < line.n; i++) {
        const size_t space = literal ? 0 : saved_no_break_space(line.p + i, line.n - i);
        literal |= is_command && !space && !blank(line.p[i]);
        is_command |= line.p[i] == '=' && equal(trim(plain), "run");
        c->pool[c->used + plain.n++] = space ? ' ' : line.p[i];
        i += space ? space - 1 : 0;
    }
    return plain;
}

/* One line without its end. Each value is shorter than its line, so the pool is large enough. */
static bool parse_line(struct config *c, struct piece line, struct config_error *e)
{
    struct piece name, rest = line;
    line = trim(line);
    if (line.n == 0 || line.p[0] == '#')
        return true;
    next_piece(&rest, "=", &name);
    name = trim(name);
    if (!check_ascii(name, e))
        return false;
    if (!rest.p) {
        base_format(e->text, sizeof e->text, "'%.*s' is not of the form `key = value`", shown(line), line.p);
        return false;
    }
    const struct key *k = find_key(name);
    if (!k) {
        int used = base_format(e->text, sizeof e->text, "unknown key '%.*s'; the keys are:", shown(name), name.p);
        list_keys(e->text + used, sizeof e->text - (size_t)used);
        return false;
    }
    rest = k->kind == CONFIG_COMMAND ? trim(rest) : bare_value(rest);
    if (!is_free_text(k) && !check_ascii(rest, e))
        return false;
    if (!is_good(k, rest)) {
        say_bad_value(e, k, rest);
        return false;
    }
    return store(c, k, rest, e);
}

err_t config_parse(const char *text, size_t bytes, struct config *out, struct config_error *error_out)
{
    struct piece rest = {text, bytes}, line;
    err_t err = E_OK;
    memset(out, 0, sizeof *out);
    memset(error_out, 0, sizeof *error_out);
    if (bytes > CONFIG_BYTES_MAX - 1)
        return E_TOO_LONG;
    if (saved_is_utf16(text, bytes)) {
        *error_out = (struct config_error){1, "the text is UTF-16; save it as UTF-8"};
        return E_INVALID;
    }
    for (uint32_t number = 1; next_line(&rest, &line); number++) {
        struct config_error e = {.line = number};
        if (parse_line(out, with_plain_spaces(out, line), &e) || err)
            continue;
        *error_out = e;
        err = E_INVALID;
    }
    return err;
}

const char *config_value(const struct config *c, const char *key)
{
    const struct key *k = find_key((struct piece){key, strlen(key)});
    return k ? c->values[k - keys] : NULL;
}

bool config_at(const struct config *c, uint32_t place, const char **key_out, const char **value_out)
{
    if (place >= KEY_COUNT)
        return false;
    *key_out = keys[place].name;
    *value_out = c->values[place];
    return true;
}

bool config_number(const struct config *c, const char *key, int64_t *out)
{
    const char *value = config_value(c, key);
    return value && signed_number((struct piece){value, strlen(value)}, out);
}

bool config_word(const char *list, const char *word)
{
    struct piece rest = {list, strlen(list)}, part;
    while (next_piece(&rest, ", ", &part))
        if (equal(trim(part), word))
            return true;
    return false;
}
