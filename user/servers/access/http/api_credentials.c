/* /v1/credentials. These handlers run in a worker, since they use libssh. */
#include "credentials/enrolment.h"
#include "http.h"

#include <cJSON.h>
#include <string.h>

void api_credentials(struct exchange *x)
{
    struct identity caller = {.role = ROLE_ADMIN};
    if (controlled(x, enrolment_begin_as(&x->control, &caller)))
        controlled(x, enrolment_write(&x->control, &caller, &x->json));
}

static bool read_fields(struct exchange *x, const cJSON *body, struct identity *who, const char **key_out)
{
    for (const cJSON *field = body->child; field; field = field->next) {
        if (!cJSON_IsString(field))
            return refuse(x, 400, "%s must be a string", field->string);
        if (strcmp(field->string, "role") == 0)
            who->role = role_parse(field->valuestring);
        else if (strcmp(field->string, "key") == 0)
            *key_out = field->valuestring;
        else if (strcmp(field->string, "name") != 0)
            return refuse(x, 400, "unknown field '%s'; known: name role key", field->string);
        else if (!controlled(x, enrolment_set_name(&x->control, field->valuestring, who)))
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
    cJSON *body = controlled(x, enrolment_begin_as(&x->control, &who)) ? body_json(x) : NULL;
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
    cJSON_Delete(body);
}

void api_credential_revoke(struct exchange *x)
{
    struct identity caller = {.role = ROLE_ADMIN};
    char credential[SHOAL_KEY_MAX + 1];
    if (!query_text(x, "credential", credential) || !controlled(x, enrolment_begin_as(&x->control, &caller)))
        return;
    for (char *space = credential; (space = strchr(space, ' '));) /* a fingerprint was pasted into the query */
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
