/* Finds losses, and sets the congestion window while they are repaired.
 *   - A run is lost if one that was sent later has arrived, and a round trip and some slack have passed (RACK,
 *     RFC 8985). Without SACK, the first segment is lost after three duplicate acknowledgements (RFC 6582).
 *   - The losses of one window are one episode, which reduces the window once, gradually (RFC 6937).
 *   - After two silent round trips, one segment probes for a lost tail. After the timeout of RFC 6298, everything
 *     counts as lost, including what was SACKed: the peer may have dropped that.
 *   - A reduction is undone if the peer reports all repeated bytes as duplicates (RFC 3708), or if after a timeout it
 *     acknowledges bytes that were not repeated.
 *   - An alarm is set whenever bytes are queued. A peer that answers with a closed window is never given up. */
#include "state.h"

enum { TIMEOUT_LEAST_US = 200000, TIMEOUT_MOST_US = 60000000, PROBE_SLACK_US = 4000, UNKNOWN_ROUND_TRIP_US = 300000 };
enum { TIMEOUTS_MAX = 23, DUPLICATES_FOR_LOSS = 3 };

/* What one acknowledgement has revealed. */
struct news {
    uint64_t now_us;
    uint32_t delivered, round_trip_us; /* 0: it measured none */
    uint32_t lost_for_us;              /* how long bytes that counted as lost were on their way; 0: there were none */
};

static bool has_sack(const struct flow *f)
{
    return f->pcb->flags & TF_SACK;
}

static uint32_t in_flight(const struct flow *f)
{
    const uint64_t arrived = (uint64_t)f->recovery.duplicates * f->pcb->mss;
    return f->board.bytes[IN_FLIGHT] - (uint32_t)LWIP_MIN(arrived, f->board.bytes[IN_FLIGHT]);
}

/* ---- round trips ---- */

static uint32_t age_us(uint64_t sent_us, uint64_t now_us)
{
    return (uint32_t)LWIP_MIN(now_us - sent_us + 1, TIMEOUT_MOST_US);
}

static void measure(struct recovery *r, uint32_t sample_us)
{
    r->backoff = 0;
    if (!r->least_us) {
        r->smooth_us = r->least_us = sample_us;
        r->variation_us = sample_us / 2;
        return;
    }
    const uint32_t error_us = LWIP_MAX(sample_us, r->smooth_us) - LWIP_MIN(sample_us, r->smooth_us);
    r->variation_us = (3 * r->variation_us + error_us) / 4;
    r->smooth_us = (7 * r->smooth_us + sample_us) / 8;
    r->least_us = LWIP_MIN(r->least_us, sample_us);
}

static uint64_t timeout_us(const struct recovery *r)
{
    const uint64_t first_us = r->smooth_us + LWIP_MAX(4 * r->variation_us, TIMEOUT_LEAST_US);
    return LWIP_MIN(first_us << LWIP_MIN(r->backoff, TIMEOUTS_MAX), TIMEOUT_MOST_US);
}

void recovery_start(struct flow *f, uint64_t now_us)
{
    const uint32_t first = f->pcb->snd_nxt;
    f->recovery = (struct recovery){.alarm_us = TIMER_NEVER,
                                    .smooth_us = UNKNOWN_ROUND_TRIP_US,
                                    .unacknowledged = first,
                                    .highest_end = first,
                                    .newest_end = first,
                                    .reorder_round = first,
                                    .limited_until = first};
    if (f->pcb->nrtx == 0)
        measure(&f->recovery, age_us(f->sent_us, now_us));
    congestion_start(&f->congestion, f->pcb->mss);
}

struct flow_report flow_report(const struct tcp_pcb *pcb)
{
    const struct flow *f = flow_of(pcb);
    return (struct flow_report){.round_trip_us = f->recovery.smooth_us,
                                .variation_us = f->recovery.variation_us,
                                .timeout_us = (uint32_t)timeout_us(&f->recovery),
                                .congestion_window = f->congestion.window,
                                .threshold = f->congestion.threshold,
                                .in_flight = in_flight(f),
                                .repeated_segments = f->recovery.repeated_segments};
}

/* ---- episodes ---- */

static void begin_episode(struct flow *f, enum phase phase)
{
    struct recovery *r = &f->recovery;
    r->phase = phase;
    r->episode.range = (struct range){r->unacknowledged, f->pcb->snd_nxt};
    r->episode.before = f->congestion;
    r->episode.delivered = r->episode.sent = r->episode.repeated = 0;
    r->episode.may_undo = has_sack(f) && !r->probe_repeated;
    r->probe_repeated = false;
    congestion_reduce(&f->congestion);
}

static void undo_episode(struct flow *f)
{
    for (struct run *run = f->board.first; run; run = run->next) {
        if (run->fate == LOST)
            scoreboard_mark(&f->board, run, IN_FLIGHT);
        if (TCP_SEQ_LEQ(run->serial, f->recovery.newest_serial)) /* no repeated bytes have overtaken it */
            f->recovery.newest_serial = run->serial - 1;
    }
    f->congestion = f->recovery.episode.before;
    f->recovery.phase = PHASE_OPEN;
    f->recovery.episode.may_undo = false;
}

static void reduce_gradually(struct flow *f, uint32_t delivered)
{
    struct recovery *r = &f->recovery;
    const uint32_t flying = in_flight(f), target = f->congestion.threshold, mss = f->pcb->mss;
    int64_t allowed;
    r->episode.delivered += delivered;
    if (flying > target) {
        allowed = (int64_t)r->episode.delivered * target / r->episode.before.window - r->episode.sent;
    } else {
        allowed = LWIP_MAX((int64_t)r->episode.delivered - r->episode.sent, delivered) + mss;
        allowed = LWIP_MIN(allowed, target - flying);
    }
    const uint32_t least = r->episode.sent ? 0 : mss;
    f->congestion.window = LWIP_MAX(flying + (uint32_t)LWIP_MAX(allowed, least), mss);
}

/* ---- losses ---- */

static uint32_t reorder_slack_us(const struct flow *f)
{
    const struct recovery *r = &f->recovery;
    if (r->reorder_quarters)
        return (uint32_t)LWIP_MIN((uint64_t)r->least_us * r->reorder_quarters / 4, r->smooth_us);
    const bool is_sure = r->phase != PHASE_OPEN || f->board.bytes[SACKED] >= DUPLICATES_FOR_LOSS * f->pcb->mss;
    return is_sure ? 0 : r->least_us / 4;
}

static bool was_overtaken(const struct recovery *r, uint32_t serial, uint32_t end)
{
    return serial == r->newest_serial ? TCP_SEQ_LT(end, r->newest_end) : TCP_SEQ_LT(serial, r->newest_serial);
}

static void find_losses(struct flow *f, uint64_t now_us)
{
    struct recovery *r = &f->recovery;
    const uint32_t wait_us = r->latest_us + reorder_slack_us(f);
    r->alarm = ALARM_TIMEOUT;
    for (struct run *run = f->board.first; run; run = run->next) {
        if (run->fate != IN_FLIGHT)
            continue;
        if (!was_overtaken(r, run->serial, run->end)) {
            if (!run->resent) /* all that follow were sent later still */
                break;
        } else if (age_us(run->sent_us, now_us) >= LWIP_MIN(wait_us, TIMEOUT_MOST_US)) {
            scoreboard_mark(&f->board, run, LOST);
        } else if (r->alarm != ALARM_REORDER || run->sent_us + wait_us < r->alarm_us) {
            r->alarm = ALARM_REORDER;
            r->alarm_us = run->sent_us + wait_us;
        }
    }
}

static void find_loss_without_sack(struct flow *f, bool is_duplicate, struct news *news)
{
    struct recovery *r = &f->recovery;
    struct run *first = f->board.first;
    const uint32_t mss = f->pcb->mss;
    bool is_lost = news->delivered && r->phase == PHASE_RECOVERY;
    if (is_lost)
        r->duplicates -= LWIP_MIN(r->duplicates, (news->delivered - 1) / mss);
    else if (news->delivered)
        r->duplicates = 0;
    if (is_duplicate && r->phase != PHASE_TIMEOUT && in_flight(f) > mss) {
        is_lost = ++r->duplicates == DUPLICATES_FOR_LOSS && r->phase == PHASE_OPEN;
        news->delivered = mss;
    }
    if (is_lost && scoreboard_cut(&f->board, first, first->start + mss))
        scoreboard_mark(&f->board, first, LOST);
}

static void react_to_losses(struct flow *f, uint32_t delivered)
{
    if (f->recovery.phase == PHASE_OPEN && f->board.bytes[LOST])
        begin_episode(f, PHASE_RECOVERY);
    if (f->recovery.phase == PHASE_RECOVERY)
        reduce_gradually(f, delivered);
}

/* ---- acknowledgements ---- */

static void note_delivery(struct recovery *r, const struct run *run, uint32_t end, struct news *news)
{
    const uint32_t round_trip_us = age_us(run->sent_us, news->now_us);
    news->delivered += end - run->start;
    if (run->fate == LOST)
        news->lost_for_us = round_trip_us;
    if (TCP_SEQ_GT(end, r->highest_end))
        r->highest_end = end;
    else if (!run->resent && !r->reorder_quarters)
        r->reorder_quarters = 1;
    const bool is_for_earlier_copy = run->resent && round_trip_us < r->least_us;
    if (is_for_earlier_copy || was_overtaken(r, run->serial, end))
        return;
    r->newest_serial = run->serial;
    r->newest_end = end;
    r->latest_us = round_trip_us;
    news->round_trip_us = run->resent ? 0 : round_trip_us;
}

static void take_sack(struct flow *f, struct range sack, struct news *news)
{
    struct scoreboard *b = &f->board;
    struct run *before = NULL;
    for (struct run *run = b->first; run && TCP_SEQ_LEQ(run->start, sack.end); before = run, run = run->next) {
        if (run->fate != SACKED && TCP_SEQ_LT(run->start, sack.start)) {
            (void)scoreboard_cut(b, run, sack.start);
        } else if (run->fate != SACKED && run->start != sack.end && scoreboard_cut(b, run, sack.end)) {
            note_delivery(&f->recovery, run, run->end, news);
            scoreboard_mark(b, run, SACKED);
        }
        if (before && before->fate == SACKED && run->fate == SACKED) {
            scoreboard_join_next(b, before);
            run = before;
        }
    }
}

/* The peer got these bytes twice (RFC 2883). */
static void take_duplicate(struct flow *f, struct range duplicate)
{
    struct recovery *r = &f->recovery;
    if (r->probe_repeated && duplicate.end == r->probe_end) {
        r->probe_repeated = false;
        return;
    }
    if (TCP_SEQ_GEQ(r->unacknowledged, r->reorder_round)) {
        r->reorder_round = f->pcb->snd_nxt;
        r->reorder_quarters++;
    }
    if (!r->episode.may_undo || !r->episode.repeated || TCP_SEQ_LT(duplicate.start, r->episode.range.start))
        return;
    r->episode.repeated -= LWIP_MIN(r->episode.repeated, duplicate.end - duplicate.start);
    if (!r->episode.repeated)
        undo_episode(f);
}

static void take_cumulative(struct flow *f, struct news *news)
{
    struct recovery *r = &f->recovery;
    const uint32_t end = f->pcb->lastack;
    for (const struct run *run = f->board.first; run && TCP_SEQ_LT(run->start, end); run = run->next)
        if (run->fate != SACKED)
            note_delivery(r, run, TCP_SEQ_LT(run->end, end) ? run->end : end, news);
    scoreboard_release(&f->board, end);
    queue_release(&f->queue, f->payer, end);
    r->unacknowledged = end;
    r->progress_us = news->now_us;
    r->unanswered = 0;
    r->has_probed = false;
    uint32_t *const marks[] = {&r->limited_until, &r->reorder_round, &f->small_end};
    for (size_t i = 0; i < LWIP_ARRAYSIZE(marks); i++) /* a mark far behind would seem to be ahead */
        if (TCP_SEQ_LT(*marks[i], end))
            *marks[i] = end;
}

static void end_episode(struct flow *f, const struct news *news)
{
    struct recovery *r = &f->recovery;
    if (r->probe_repeated && TCP_SEQ_GT(r->unacknowledged, r->probe_end)) { /* the probe has repaired a loss */
        begin_episode(f, PHASE_OPEN);
        f->congestion.window = f->congestion.threshold;
    }
    if (r->phase == PHASE_TIMEOUT && r->episode.may_undo && news->lost_for_us) {
        measure(r, news->lost_for_us);
        undo_episode(f);
    }
    if (r->phase == PHASE_OPEN || TCP_SEQ_LT(r->unacknowledged, r->episode.range.end))
        return;
    if (r->phase == PHASE_RECOVERY)
        f->congestion.window = f->congestion.threshold;
    r->phase = PHASE_OPEN;
}

void recovery_acknowledged(struct flow *f, const struct arrival *a, uint64_t now_us)
{
    struct recovery *r = &f->recovery;
    struct news news = {.now_us = now_us};
    const bool was_limited = TCP_SEQ_LT(r->unacknowledged, r->limited_until);
    const bool advances = f->pcb->lastack != r->unacknowledged, is_current = a->acknowledged == f->pcb->lastack;
    const bool is_duplicate = !advances && is_current && !a->bytes && a->window_before == f->pcb->snd_wnd;
    if (advances)
        take_cumulative(f, &news);
    for (uint32_t i = 0; i < a->sack_count; i++)
        take_sack(f, a->sacks[i], &news);
    if (a->duplicate.start != a->duplicate.end)
        take_duplicate(f, a->duplicate);
    else if (is_duplicate && !a->sack_count && r->unacknowledged == r->probe_end)
        r->probe_repeated = false;
    if (is_current && !f->pcb->snd_wnd)
        r->unanswered = 0;
    if (!a->window_before && f->pcb->snd_wnd) {
        r->backoff = 0;
        r->progress_us = now_us;
    }
    if (news.round_trip_us)
        measure(r, news.round_trip_us);
    end_episode(f, &news);
    if (was_limited && news.delivered && r->phase != PHASE_RECOVERY) {
        congestion_grow(&f->congestion, news.delivered, LWIP_MIN(now_us - r->grown_us, r->smooth_us), r->smooth_us);
        r->grown_us = now_us;
    }
    if (has_sack(f))
        find_losses(f, now_us);
    else
        find_loss_without_sack(f, is_duplicate, &news);
    if (news.delivered || r->phase == PHASE_OPEN)
        react_to_losses(f, news.delivered);
}

/* ---- sending ---- */

uint32_t recovery_allowance(struct flow *f, uint64_t now_us)
{
    if (!f->board.first) {
        congestion_after_idle(&f->congestion, (now_us - f->sent_us) / timeout_us(&f->recovery));
        f->sent_us = now_us;
    }
    return f->congestion.window - LWIP_MIN(in_flight(f), f->congestion.window);
}

void recovery_sent(struct flow *f, struct run *run, uint64_t now_us)
{
    struct recovery *r = &f->recovery;
    const struct congestion *c = &f->congestion;
    scoreboard_mark(&f->board, run, IN_FLIGHT);
    run->serial = ++f->board.serial;
    run->sent_us = f->sent_us = now_us;
    if (run == f->board.first)
        r->progress_us = now_us;
    r->episode.sent += run->end - run->start;
    if (run->resent) {
        r->episode.repeated += run->end - run->start;
        r->repeated_segments += (run->end - run->start + c->mss - 1) / c->mss;
    }
    if (in_flight(f) + c->mss > (c->window < c->threshold ? c->window / 2 : c->window))
        r->limited_until = f->pcb->snd_nxt;
}

/* ---- alarms ---- */

void recovery_set_alarm(struct flow *f, uint64_t now_us)
{
    struct recovery *r = &f->recovery;
    if (r->alarm == ALARM_REORDER)
        return;
    if (r->alarm_us == TIMER_NEVER)
        r->progress_us = now_us;
    r->alarm = ALARM_TIMEOUT;
    r->alarm_us = flow_queued(f->pcb) ? r->progress_us + timeout_us(r) : TIMER_NEVER;
    /* The acknowledgement of a lone segment may be delayed, unless it follows a gap. */
    const bool expects_answer = in_flight(f) > f->pcb->mss || r->phase == PHASE_RECOVERY;
    if (r->has_probed || r->phase == PHASE_TIMEOUT || !has_sack(f) || !f->board.first)
        return;
    const uint64_t probe_us = LWIP_MAX(f->sent_us, r->progress_us) + 2ull * r->smooth_us + PROBE_SLACK_US;
    r->alarm = ALARM_PROBE;
    if (expects_answer && probe_us < r->alarm_us)
        r->alarm_us = probe_us;
}

static void lose_everything(struct flow *f)
{
    struct recovery *r = &f->recovery;
    struct run *first = f->board.first;
    if (r->phase == PHASE_OPEN) {
        begin_episode(f, PHASE_TIMEOUT);
        r->episode.may_undo = has_sack(f) && !f->board.bytes[SACKED];
    } else if (r->phase == PHASE_RECOVERY || r->unacknowledged != r->episode.range.start) {
        r->episode.may_undo = false;
    }
    r->phase = PHASE_TIMEOUT;
    r->episode.range.end = f->pcb->snd_nxt;
    r->duplicates = 0;
    f->congestion.window = f->pcb->mss;
    scoreboard_mark(&f->board, first, LOST);
    first->resent = true; /* its time no longer holds for all of its bytes */
    while (first->next)
        scoreboard_join_next(&f->board, first);
}

bool recovery_alarm(struct flow *f, uint64_t now_us)
{
    struct recovery *r = &f->recovery;
    if (r->alarm == ALARM_REORDER) {
        find_losses(f, now_us);
        react_to_losses(f, 0);
        return true;
    }
    r->progress_us = now_us;
    if (r->alarm == ALARM_PROBE) {
        r->has_probed = true;
        r->probe_repeated = sender_probe(f, now_us) && r->phase == PHASE_OPEN;
        r->probe_end = f->pcb->snd_nxt;
        return true;
    }
    if (f->board.first)
        lose_everything(f);
    if (!f->pcb->snd_wnd) /* an old sequence number makes the peer tell its window */
        (void)tcp_output_data(f->pcb, r->unacknowledged - 1, 0, NULL);
    r->backoff++;
    return ++r->unanswered <= TIMEOUTS_MAX;
}
