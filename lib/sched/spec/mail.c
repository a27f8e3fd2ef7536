/* The options mail-type and mail-user. */
#include <base/ascii_compare.h>
#include <base/format.h>
#include <sched/mail.h>
#include <string.h>

#define ALPHANUMERIC   "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define LOCAL_PART_MAX 64u
#define ALL_TYPES      (MAIL_INVALID_DEPEND | MAIL_BEGIN | MAIL_END | MAIL_FAIL | MAIL_REQUEUE | MAIL_STAGE_OUT)

/* By bit. */
static const char *const type_names[] = {"ARRAY_TASKS",   "INVALID_DEPEND", "BEGIN",        "END",
                                         "FAIL",          "REQUEUE",        "STAGE_OUT",    "TIME_LIMIT",
                                         "TIME_LIMIT_90", "TIME_LIMIT_80",  "TIME_LIMIT_50"};
#define TYPE_COUNT (sizeof type_names / sizeof type_names[0])

/* 0: unknown. */
static uint32_t types_named(const char *name)
{
    for (uint32_t bit = 0; bit < TYPE_COUNT; bit++)
        if (ascii_same_in_any_case(name, type_names[bit]))
            return 1u << bit;
    return ascii_same_in_any_case(name, "ALL") ? ALL_TYPES : 0;
}

bool sched_mail_types_read(const char *list, uint32_t *types_out)
{
    uint32_t types = 0;
    bool has_none = false;
    do {
        char name[sizeof "INVALID_DEPEND"] = "";
        const size_t length = sched_name_span(list);
        memcpy(name, list, length < sizeof name ? length : 0);
        list += length;
        if (ascii_same_in_any_case(name, SCHED_NONE))
            has_none = true;
        else if (!types_named(name))
            return false;
        types |= types_named(name);
    } while (*list++ == ',');
    *types_out = has_none ? 0 : types;
    return !list[-1];
}

const char *sched_mail_types_text(uint32_t types, char text[MAIL_TYPES_BYTES])
{
    size_t used = 0;
    for (uint32_t bit = 0; bit < TYPE_COUNT; bit++)
        if (types >> bit & 1)
            used += (size_t)base_format(text + used, MAIL_TYPES_BYTES - used, "%s%s", used ? "," : "", type_names[bit]);
    return used ? text : "NONE";
}

/* Words of these characters with single dots between them. */
static bool is_dotted(const char *text, size_t length, const char *allowed)
{
    for (size_t i = 0; i < length; i++) {
        const char *match = allowed;
        while (*match && *match != text[i])
            match++;
        if (!*match && (text[i] != '.' || i == 0 || i + 1 == length || text[i - 1] == '.'))
            return false;
    }
    return length && text[0] != '-';
}

bool sched_mail_domain_is_valid(const char *domain, size_t length)
{
    return length < MAIL_USERS_BYTES && is_dotted(domain, length, ALPHANUMERIC "-");
}

/* RFC 5321 allows more. Relays read some of the others as routes, files or commands. */
bool sched_mail_address_is_valid(const char *address, size_t length)
{
    size_t local = 0;
    while (local < length && address[local] != '@')
        local++;
    return length < MAIL_USERS_BYTES && local <= LOCAL_PART_MAX && is_dotted(address, local, ALPHANUMERIC "-_+='") &&
           (local == length || sched_mail_domain_is_valid(address + local + 1, length - local - 1));
}

bool sched_mail_users_are_valid(const char *list)
{
    const char *address = list;
    for (uint32_t count = 0; count < MAIL_RECIPIENTS_MAX; count++) {
        size_t length = 0;
        while (address[length] && address[length] != ',')
            length++;
        if (!sched_mail_address_is_valid(address, length))
            return false;
        if (!address[length])
            return strlen(list) <= MAIL_USERS_BYTES;
        address += length + 1;
    }
    return false;
}
