/* /v1/credentials, /v1/link and /v1/site-ids. Those that use libssh run in a worker. */
#include "accounts/site_records.h"
#include "credentials/enrolment.h"
#include "http/http.h"

#include <string.h>
#include <yyjson.h>

void api_credentials(struct exchange *x)
{
    struct identity caller = {.role = ROLE_ADMIN};
    if (controlled(x, enrolment_begin_as(&x->control, &caller)))
        controlled(x, enrolment_write(&x->control, &caller, &x->json));
}

void api_site_ids(struct exchange *x)
{
    controlled(x, site_ids_write(&x->control, &x->json));
}

static bool read_fields(struct exchange *x, yyjson_val *body, struct identity *who, const char **key_out)
{
    yyjson_obj_iter fields = yyjson_obj_iter_with(body);
    for (yyjson_val *field = yyjson_obj_iter_next(&fields); field; field = yyjson_obj_iter_next(&fields)) {
        const char *name = yyjson_get_str(field), *value = yyjson_get_str(yyjson_obj_iter_get_val(field));
        if (!value)
            return refuse(x, 400, "%s must be a string", name);
        if (strcmp(name, "role") == 0)
            who->role = role_parse(value);
        else if (strcmp(name, "key") == 0)
            *key_out = value;
        else if (strcmp(name, "name") != 0)
            return refuse(x, 400, "unknown field '%s'; known: name role key", name);
        else if (!controlled(x, enrolment_set_name(&x->control, value, who)))
            return false;
    }
    if (!who->name[0])
        return refuse(x, 400, "the field name is missing");
    return who->role != ROLE_NONE || refuse(x, 400, "role must be user, account or admin");
}

/* Without a key, it creates a token. */
void api_credential_add(struct exchange *x)
{
    struct identity who = {.role = ROLE_USER};
    char text[DIGEST_TEXT_BYTES];
    const char *key = NULL;
    yyjson_val *body = controlled(x, enrolment_begin_as(&x->control, &who)) ? body_json(x) : NULL;
    if (body && read_fields(x, body, &who, &key) &&
        controlled(x, key ? enrolment_add_key(&x->control, &who, key, text)
                          : enrolment_add_token(&x->control, &who, text))) {
        x->status = 201;
        json_object(&x->json, NULL);
        json_string(&x->json, "name", who.name);
        json_string(&x->json, "role", role_name(who.role));
        json_string(&x->json, key ? "credential" : "token", text);
        json_end(&x->json);
    }
}

void api_credential_revoke(struct exchange *x)
{
    struct identity caller = {.role = ROLE_ADMIN};
    char credential[SHOAL_KEY_MAX + 1];
    if (!query_text(x, "credential", credential) || !controlled(x, enrolment_begin_as(&x->control, &caller)))
        return;
    for (char *space = strchr(credential, ' '); space;
         space = strchr(space, ' ')) /* a fingerprint was pasted into the query */
        *space = '+';
    if (!credential[0]) {
        refuse(x, 400, "the parameter credential is missing");
    } else if (controlled(x, enrolment_revoke(&x->control, &caller, credential))) {
        json_object(&x->json, NULL);
        json_end(&x->json);
    }
}

void api_credential_remove(struct exchange *x)
{
    bool stops = false;
    if (!query_flag(x, "stop", &stops) || !controlled(x, enrolment_begin(&x->control)))
        return;
    x->control.deadline = DEADLINE_NEVER;
    begin_with_warnings(x);
    if (controlled(x, enrolment_remove(&x->control, x->name, stops))) {
        json_end(&x->json);
        json_end(&x->json);
    }
}

/* Whoever has a link may end it, so this acts with the server's own rights. */
void api_link_end(struct exchange *x)
{
    if (!x->who.expires_s) {
        refuse(x, 400, "this token is no dashboard link; DELETE /v1/credentials revokes it");
    } else if (succeeded(x, link_revoke(strchr(x->authorization, ' ') + 1))) {
        json_object(&x->json, NULL);
        json_end(&x->json);
    }
}
