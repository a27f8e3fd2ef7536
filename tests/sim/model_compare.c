/* Compares a replica with the model, through the reads that the cluster service uses. */
#include "model.h"

static bool has_value(const struct tables *t, const struct tables_key_view *view, const struct model_key *key)
{
    struct tables_text part = {view->value, view->value_bytes};
    uint32_t at = 0, segment = 0;
    do {
        if (memcmp(part.at, key->value + at, part.bytes) != 0)
            return false;
        at += part.bytes;
    } while (tables_key_segment(t, view, segment++, &part));
    return at == key->bytes;
}

static void compare_keys(const struct tables *t)
{
    struct tables_key_view view;
    EACH (key, model.keys) {
        bool same = tables_key(t, text_of(key->name), &view) && view.revision == key->revision &&
                    view.session == key->session && view.value_bytes + view.tail_bytes == key->bytes;
        MUST(same && (key->revision != model.index || has_value(t, &view, key)), "key %s differs from the model",
             key->name);
    }
}

static void compare_sessions_and_names(const struct tables *t)
{
    struct tables_session_view session;
    struct tables_name_view name;
    EACH (s, model.sessions) {
        MUST(tables_session(t, s->id, &session) &&
                 is_owner(s->owner, place_of_node(session.node), session.process_id) &&
                 session.last_number == s->last_number,
             "session %llu differs from the model", (ull)s->id);
    }
    EACH (row, model.names) {
        MUST(tables_name(t, text_of(row->name), &name) &&
                 is_owner(row->owner, place_of_node(name.node), name.process_id) && name.export_id == row->export_id,
             "name %s differs from the model", row->name);
    }
}

static void compare_locks(const struct tables *t)
{
    struct tables_request_view request;
    struct tables_lock_view view;
    EACH (r, model.requests) {
        MUST(tables_request(t, r->ticket, &request) && request.fence == r->fence && request.mode == r->mode &&
                 is_owner(r->owner, place_of_node(request.node), request.process_id),
             "request %llu for %s differs from the model", (ull)r->ticket, r->lock->name);
        if (r->mode == TABLES_CANDIDATE && r->fence != 0)
            MUST(tables_lock(t, request.lock_name, &view) && is_named(r->value, view.value),
                 "election %s publishes another value than the model", r->lock->name);
    }
    EACH (lock, model.locks) {
        bool exists = tables_lock(t, text_of(lock->name), &view);
        MUST(exists == lock->exists &&
                 (!exists || (view.fence == lock->newest_fence && view.delayed == (lock->delay_ns != 0))),
             "lock %s differs from the model", lock->name);
    }
}

static void compare_jobs(const struct tables *t)
{
    EACH (job, model.jobs) {
        const struct tables_job *row = tables_job(t, job->id);
        MUST(row != NULL && row->count == job->count, "job %llu differs from the model", (ull)job->id);
        for (uint32_t i = 0; i < row->count; i++) {
            const struct tables_instance *is = &row->instances[i];
            const struct model_task *task = &job->tasks[i];
            MUST(is->state == task->state && place_of_node(is->node) == task->node && is->cause == task->cause &&
                     (is->stop != 0) == task->stopped,
                 "instance %llu.%u differs from the model", (ull)job->id, i);
        }
    }
}

static void compare_nodes(const struct tables *t)
{
    for (uint32_t i = 1; i <= w.p.nodes; i++) {
        const struct model_node *node = &model.nodes[i];
        const struct tables_node *row = tables_node(t, node_number_at(i));
        MUST(row == NULL ? node->boot == 0
                         : row->boot_id[0] == node->boot && row->log_id[0] == node->log && row->live == node->live &&
                               row->wish == node->wish && row->renewed_ns == node->renewed_ns,
             "the row of node %u differs from the model", i);
    }
}

void model_compare(const struct tables *t)
{
    struct tables_counts counts;
    tables_counts(t, &counts);
    MUST(counts.keys == model.keys.count && counts.sessions == model.sessions.count &&
             counts.names == model.names.count && counts.requests == model.requests.count &&
             counts.jobs == model.jobs.count,
         "the tables have other numbers of rows than the model");
    MUST(tables_time_ns(t) == model.now_ns && tables_level(t) == model.level && tables_room(t) == model.room &&
             tables_lease_ns(t) == model.lease_ns && memcmp(tables_cluster_key(t), &model.key, sizeof(model.key)) == 0,
         "the settings differ from the model");
    compare_nodes(t);
    compare_keys(t);
    compare_sessions_and_names(t);
    compare_locks(t);
    compare_jobs(t);
}
