/* Detecting stale disk images. */
#pragma once

#include <base/logformat.h>
#include <node/node.h>
#include <wire/wire.h>

struct other;

void node_seen_note(struct node *n, const struct other *o, uint64_t applied);
void node_seen_renewal(struct node *n, const struct tables_op *op);
void node_seen_restored(struct node *n, const struct logformat_record *record); /* of the own log */
void node_seen_tables(struct node *n);                                          /* they came with a snapshot */
void node_seen_tell(struct node *n, struct tables_log_end ends[TABLES_LOG_ENDS_MAX], struct tables_op *renewal);
void node_seen_check(struct node *n, const struct other *o);
void node_take_older(struct node *n, struct wire_reader *r);
