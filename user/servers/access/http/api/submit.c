/* Submissions, plans and updates. The body is a job file, or a JSON object with the same keys. */
#include "http/http.h"

#include <control/submit.h>
#include <stdlib.h>
#include <string.h>
#include <yyjson.h>

/* NULL after an error. */
static const char *scalar_text(struct exchange *x, const char *field, yyjson_val *value, char number[NUMBER_BYTES])
{
    if (yyjson_is_str(value))
        return yyjson_get_str(value);
    if (yyjson_is_bool(value))
        return yyjson_is_true(value) ? "true" : "false";
    const char *text = body_number_text(value, number);
    if (!text)
        refuse(x, 400, "%s must be a string or a number", field);
    return text;
}

static bool add_pair(struct sched_draft *draft, const char *key, const char *name, const char *value)
{
    const size_t bytes = strlen(name) + strlen(value) + sizeof "=";
    char *pair = malloc(bytes);
    if (!pair)
        return sched_draft_fail(draft, "out of memory");
    snprintf(pair, bytes, "%s=%s", name, value);
    const bool is_added = sched_draft_option(draft, key, pair);
    free(pair);
    return is_added;
}

/* `per_node` means `per-node`. With a `name`, the option's value is NAME=VALUE. */
static bool add_value(struct exchange *x, struct sched_draft *draft, const char *field, const char *name,
                      yyjson_val *value)
{
    char key[48], number[NUMBER_BYTES];
    const char *text = scalar_text(x, field, value, number);
    if (!text)
        return false;
    strlcpy(key, field, sizeof key);
    for (char *at = strchr(key, '_'); at; at = strchr(at, '_'))
        *at = '-';
    const bool is_added = name ? add_pair(draft, key, name, text) : sched_draft_option(draft, key, text);
    return is_added || refuse(x, 400, "%s", draft->error);
}

/* An array repeats the option for each element, and an object for each member. */
static bool add_option(struct exchange *x, struct sched_draft *draft, const char *field, yyjson_val *value)
{
    yyjson_arr_iter elements = yyjson_arr_iter_with(value);
    yyjson_obj_iter members = yyjson_obj_iter_with(value);
    bool valid = yyjson_is_ctn(value) || add_value(x, draft, field, NULL, value);
    while (valid) {
        yyjson_val *element = yyjson_arr_iter_next(&elements);
        if (!element)
            break;
        valid = add_value(x, draft, field, NULL, element);
    }
    while (valid) {
        yyjson_val *name = yyjson_obj_iter_next(&members);
        if (!name)
            break;
        valid = add_value(x, draft, field, yyjson_get_str(name), yyjson_obj_iter_get_val(name));
    }
    return valid;
}

static bool add_command(struct exchange *x, struct sched_draft *draft, yyjson_val *command)
{
    char number[NUMBER_BYTES];
    if (!command && sched_item_next(&draft->spec, SCHED_IMAGE, NULL))
        return true; /* the image has a default */
    if (!yyjson_arr_size(command))
        return refuse(x, 400, "command must be an array: the program and its arguments");
    yyjson_arr_iter words = yyjson_arr_iter_with(command);
    for (yyjson_val *word = yyjson_arr_iter_next(&words); word; word = yyjson_arr_iter_next(&words)) {
        const char *text = scalar_text(x, "an element of command", word, number);
        if (!text)
            return false;
        if (yyjson_arr_size(command) == 1)
            return controlled(x, control_draft_command(&x->control, draft, (char *[]){(char *)text, NULL}));
        if (!sched_draft_add(draft, SCHED_ARG, text))
            return refuse(x, 400, "%s", draft->error);
    }
    return true;
}

static bool read_json(struct exchange *x, struct sched_draft *draft, bool needs_command)
{
    yyjson_val *job = body_json(x), *command = yyjson_obj_get(job, "command");
    yyjson_obj_iter fields = yyjson_obj_iter_with(job);
    bool valid = job != NULL;
    while (valid) {
        yyjson_val *field = yyjson_obj_iter_next(&fields);
        if (!field)
            break;
        yyjson_val *value = yyjson_obj_iter_get_val(field);
        valid = value == command || add_option(x, draft, yyjson_get_str(field), value);
    }
    if (command || needs_command)
        valid = valid && add_command(x, draft, command);
    return valid;
}

static bool read_job_file(struct exchange *x, struct sched_draft *draft)
{
    if (!x->body_bytes)
        return refuse(x, 400, "the body must be a JSON object or a job file");
    FILE *file = fmemopen(x->body, x->body_bytes, "r");
    if (!file)
        return succeeded(x, E_NO_MEMORY);
    err_t err = control_draft_file(&x->control, draft, file, "");
    fclose(file);
    return controlled(x, err);
}

static bool read_draft(struct exchange *x, struct sched_draft *draft, bool needs_command,
                       char directory[SHOAL_KEY_MAX + 1])
{
    bool is_json = x->body[strspn(x->body, " \t\r\n\xef\xbb\xbf")] == '{';
    control_draft_init(draft);
    x->control.deadline = DEADLINE_NEVER; /* inputs may be large */
    if (!query_text(x, "directory", directory))
        return false;
    if (!directory[0])
        strcpy(directory, ".");
    if (is_json)
        return read_json(x, draft, needs_command);
    return read_job_file(x, draft);
}

/* NULL after an error. */
static struct control_submission *read_submission(struct exchange *x)
{
    char directory[SHOAL_KEY_MAX + 1];
    struct control_submission *s = NULL;
    struct sched_draft draft;
    if (read_draft(x, &draft, true, directory))
        controlled(x, control_submission_make(&x->control, &draft, directory, &s));
    sched_draft_free(&draft);
    return s;
}

void api_job_submit(struct exchange *x)
{
    uint64_t id = 0;
    x->status = 201;
    begin_with_warnings(x);
    struct control_submission *s = read_submission(x);
    if (s && controlled(x, control_submit(&x->control, s, &id))) {
        json_end(&x->json);
        control_submitted_json(&x->json, s, id);
        json_end(&x->json);
    }
    control_submission_free(s);
}

void api_job_plan(struct exchange *x)
{
    CONTROL_FIT(fit);
    struct control_submission *s = read_submission(x);
    if (s && controlled(x, control_spec_fit(&x->control, control_submission_spec(s), &fit)))
        control_plan_json(&x->json, control_submission_spec(s), &fit);
    control_submission_free(s);
}

static void update(struct exchange *x, const struct sched_draft *draft, bool merge, const char *directory)
{
    struct job_summary job;
    err_t err = control_job_summary(&x->control, x->name, &job);
    if (!err)
        err = control_job_update(&x->control, &job, draft, merge, directory);
    if (controlled(x, err))
        controlled(x, control_summary_write(&x->control, &x->json, &job));
}

/* PUT replaces all options, and POST only those that it has. */
void api_job_update(struct exchange *x)
{
    char directory[SHOAL_KEY_MAX + 1];
    struct sched_draft draft;
    bool merge = strcmp(x->method, "POST") == 0;
    if (read_draft(x, &draft, !merge, directory))
        update(x, &draft, merge, directory);
    sched_draft_free(&draft);
}

void api_job_restart(struct exchange *x)
{
    struct sched_draft draft;
    sched_draft_init(&draft);
    update(x, &draft, true, ".");
}
