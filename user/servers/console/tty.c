#include "tty.h"

#include <string.h>

#define CONTROL(letter) ((letter) - '@')
#define KEY_BELL        7
#define KEY_BACKSPACE   8
#define KEY_DELETE      127

static const struct terminal_settings defaults = {
    .input = TTY_ICRNL,
    .output = TTY_OPOST | TTY_ONLCR,
    .control = TTY_CS8 | TTY_CREAD | TTY_CLOCAL,
    .local = TTY_ISIG | TTY_ICANON | TTY_ECHO | TTY_ECHOE | TTY_ECHOK | TTY_ECHOCTL | TTY_IEXTEN,
    .keys = {[TTY_VINTR] = CONTROL('C'),
             [TTY_VQUIT] = CONTROL('\\'),
             [TTY_VERASE] = KEY_DELETE,
             [TTY_VKILL] = CONTROL('U'),
             [TTY_VEOF] = CONTROL('D'),
             [TTY_VMIN] = 1,
             [TTY_VSTART] = CONTROL('Q'),
             [TTY_VSTOP] = CONTROL('S'),
             [TTY_VSUSP] = CONTROL('Z'),
             [TTY_VWERASE] = CONTROL('W'),
             [TTY_VLNEXT] = CONTROL('V')},
    .input_speed = 115200,
    .output_speed = 115200,
};

void tty_init(struct tty *t, bool pseudo)
{
    t->settings = defaults;
    t->pseudo = pseudo;
}

static bool has(const struct tty *t, uint32_t local_flag)
{
    return t->settings.local & local_flag;
}

static bool is_key(const struct tty *t, uint8_t byte, uint32_t key)
{
    return byte && byte == t->settings.keys[key];
}

/* ---- output ---- */

uint32_t tty_output_room(const struct tty *t)
{
    return TTY_OUTPUT_BYTES - (t->output_head - t->output_tail);
}

static void put(struct tty *t, uint8_t byte)
{
    if (tty_output_room(t) > 0)
        t->output[t->output_head++ % TTY_OUTPUT_BYTES] = byte;
}

static void put_text(struct tty *t, const char *text)
{
    while (*text)
        put(t, (uint8_t)*text++);
}

uint32_t tty_write(struct tty *t, const uint8_t *from, uint32_t count)
{
    uint32_t flags = t->settings.output & TTY_OPOST ? t->settings.output : 0;
    uint32_t done = 0;
    for (; done < count && tty_output_room(t) >= 2; done++) {
        if (from[done] == '\n' && (flags & TTY_ONLCR))
            put(t, '\r');
        put(t, from[done] == '\r' && (flags & TTY_OCRNL) ? '\n' : from[done]);
    }
    return done;
}

static uint8_t flow_state(const struct tty *t)
{
    const struct terminal_settings *s = &t->settings;
    const bool has_keys = (s->input & TTY_IXON) && s->keys[TTY_VSTOP] == defaults.keys[TTY_VSTOP] &&
                          s->keys[TTY_VSTART] == defaults.keys[TTY_VSTART];
    return (t->paused ? PACKET_PAUSED : PACKET_RESUMED) | (has_keys ? PACKET_FLOW_KEYS : PACKET_NO_FLOW_KEYS);
}

static uint8_t packet_status(const struct tty *t)
{
    return t->packets ? t->dropped | (flow_state(t) & ~t->told_state) : 0;
}

static void clear_status(struct tty *t)
{
    t->dropped = 0;
    t->told_state = flow_state(t);
}

void tty_set_packets(struct tty *t, bool on)
{
    if (!t->packets)
        clear_status(t);
    t->packets = on;
}

bool tty_sendable(const struct tty *t)
{
    return packet_status(t) || (!t->paused && t->output_tail != t->output_head);
}

uint32_t tty_send(struct tty *t, uint8_t *to, uint32_t count)
{
    uint32_t done = 0;
    if (t->packets && count && tty_sendable(t)) {
        to[done++] = packet_status(t);
        clear_status(t);
        if (to[0])
            return done;
    }
    while (done < count && tty_sendable(t))
        to[done++] = t->output[t->output_tail++ % TTY_OUTPUT_BYTES];
    return done;
}

/* ---- finished input ---- */

static uint32_t input_room(const struct tty *t)
{
    return TTY_INPUT_BYTES - (t->input_head - t->input_tail);
}

static bool has_room_for(const struct tty *t, uint32_t bytes)
{
    return input_room(t) >= bytes && t->segment_head - t->segment_tail < TTY_SEGMENTS;
}

static void finish(struct tty *t, const uint8_t *bytes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        t->input[t->input_head++ % TTY_INPUT_BYTES] = bytes[i];
    t->segments[t->segment_head++ % TTY_SEGMENTS] = (uint16_t)count;
}

bool tty_readable(const struct tty *t)
{
    return t->segment_head != t->segment_tail;
}

/* Reads of the first segment only. */
static uint32_t read_segment(struct tty *t, uint8_t *to, uint32_t count)
{
    uint16_t *segment = &t->segments[t->segment_tail % TTY_SEGMENTS];
    uint32_t done = 0;
    while (done < count && done < *segment)
        to[done++] = t->input[t->input_tail++ % TTY_INPUT_BYTES];
    *segment = (uint16_t)(*segment - done);
    if (*segment == 0)
        t->segment_tail++;
    return done;
}

static void enter_as_typed(uint8_t *bytes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (bytes[i] == '\n')
            bytes[i] = '\r';
}

uint32_t tty_read(struct tty *t, uint8_t *to, uint32_t count)
{
    if (!(t->mode & TERMINAL_RAW))
        return read_segment(t, to, count);
    uint32_t done = 0;
    while (done < count && tty_readable(t))
        done += read_segment(t, to + done, count - done);
    if (!t->pseudo && !(t->mode & TERMINAL_BINARY) && !(t->settings.input & TTY_ICRNL))
        enter_as_typed(to, done);
    return done;
}

/* ---- typing ---- */

static void echo(struct tty *t, uint8_t byte)
{
    if (!has(t, TTY_ECHO) && !(byte == '\n' && has(t, TTY_ECHONL) && has(t, TTY_ICANON)))
        return;
    if (byte == '\n') {
        tty_write(t, &byte, 1);
    } else if (byte < ' ' && byte != '\t' && has(t, TTY_ECHOCTL)) {
        put(t, '^');
        put(t, (uint8_t)(byte + '@'));
    } else {
        put(t, byte);
    }
}

/* How many columns the byte took when it was echoed; parts of a UTF-8 character after its first take none. */
static uint32_t columns_of(uint8_t byte)
{
    return (byte & 0xc0) == 0x80 ? 0 : byte < ' ' && byte != '\t' ? 2 : 1;
}

static void erase_character(struct tty *t)
{
    uint32_t columns = 0;
    while (t->line_bytes > 0 && columns == 0)
        columns = columns_of(t->line[--t->line_bytes]);
    while (columns-- > 0 && !(t->mode & TERMINAL_NO_ECHO))
        put_text(t, "\b \b");
}

static void erase_word(struct tty *t)
{
    while (t->line_bytes > 0 && t->line[t->line_bytes - 1] == ' ')
        erase_character(t);
    while (t->line_bytes > 0 && t->line[t->line_bytes - 1] != ' ')
        erase_character(t);
}

void tty_change_queues(struct tty *t, uint32_t actions)
{
    t->dropped |= (actions & TERMINAL_DROP_INPUT ? PACKET_INPUT_DROPPED : 0) |
                  (actions & TERMINAL_DROP_OUTPUT ? PACKET_OUTPUT_DROPPED : 0);
    if (actions & TERMINAL_DROP_INPUT) {
        t->line_bytes = 0;
        t->input_tail = t->input_head;
        t->segment_tail = t->segment_head;
    }
    if (actions & TERMINAL_DROP_OUTPUT)
        t->output_tail = t->output_head;
    if (actions & (TERMINAL_PAUSE | TERMINAL_RESUME))
        t->paused = actions & TERMINAL_PAUSE;
}

static bool type_signal_key(struct tty *t, uint8_t byte, uint32_t *events)
{
    uint32_t event = (is_key(t, byte, TTY_VINTR) ? TTY_INTERRUPT : 0) | (is_key(t, byte, TTY_VQUIT) ? TTY_QUIT : 0) |
                     (is_key(t, byte, TTY_VSUSP) ? TTY_SUSPEND : 0);
    if (!event)
        return false;
    echo(t, byte);
    if (!t->job_control) /* a shell with job control ends the line itself */
        echo(t, '\n');
    tty_change_queues(t, TERMINAL_RESUME | (has(t, TTY_NOFLSH) ? 0 : TERMINAL_DROP_INPUT));
    *events |= event;
    return true;
}

static bool type_flow_key(struct tty *t, uint8_t byte)
{
    bool stop = is_key(t, byte, TTY_VSTOP), start = is_key(t, byte, TTY_VSTART);
    if (stop || start || (t->settings.input & TTY_IXANY))
        t->paused = stop;
    return stop || start;
}

static void end_line(struct tty *t)
{
    finish(t, t->line, t->line_bytes);
    t->line_bytes = 0;
}

static void add_to_line(struct tty *t, uint8_t byte, bool last)
{
    if (!last && t->line_bytes >= TTY_LINE_BYTES - 1) {
        put(t, KEY_BELL);
        return;
    }
    t->line[t->line_bytes++] = byte;
    echo(t, byte);
    if (last)
        end_line(t);
}

static void type_line_key(struct tty *t, uint8_t byte)
{
    if (is_key(t, byte, TTY_VERASE) || (byte == KEY_BACKSPACE && !t->pseudo)) {
        erase_character(t);
    } else if (is_key(t, byte, TTY_VKILL)) {
        while (t->line_bytes > 0)
            erase_character(t);
    } else if (has(t, TTY_IEXTEN) && is_key(t, byte, TTY_VWERASE)) {
        erase_word(t);
    } else if (has(t, TTY_IEXTEN) && is_key(t, byte, TTY_VLNEXT)) {
        t->literal = true;
    } else if (is_key(t, byte, TTY_VEOF)) {
        end_line(t);
    } else if (byte != 0 || t->pseudo) {
        add_to_line(t, byte, byte == '\n' || is_key(t, byte, TTY_VEOL));
    }
}

static uint8_t translate(uint32_t flags, uint8_t byte)
{
    if (byte == '\r' && (flags & TTY_ICRNL))
        return '\n';
    if (byte == '\n' && (flags & TTY_INLCR))
        return '\r';
    return flags & TTY_ISTRIP ? byte & 0x7f : byte;
}

bool tty_accepts(const struct tty *t)
{
    return has_room_for(t, t->line_bytes + 1);
}

/* False if a reader has to make room first. */
static bool type_key(struct tty *t, uint8_t byte, uint32_t *events)
{
    uint32_t flags = t->settings.input;
    if (!t->literal && ((has(t, TTY_ISIG) && type_signal_key(t, byte, events)) ||
                        ((flags & TTY_IXON) && type_flow_key(t, byte)) || (byte == '\r' && (flags & TTY_IGNCR))))
        return true;
    if (!tty_accepts(t))
        return false;
    if (t->literal) {
        t->literal = false;
        add_to_line(t, byte, false);
    } else if (has(t, TTY_ICANON)) {
        type_line_key(t, translate(flags, byte));
    } else {
        add_to_line(t, translate(flags, byte), true);
    }
    return true;
}

static uint32_t type_raw(struct tty *t, const uint8_t *bytes, uint32_t count)
{
    uint32_t room = input_room(t);
    count = count < room ? count : room;
    if (count == 0 || !has_room_for(t, count))
        return 0;
    finish(t, bytes, count);
    return count;
}

uint32_t tty_type(struct tty *t, const uint8_t *bytes, uint32_t count, uint32_t *events_out)
{
    uint32_t done = 0;
    *events_out = 0;
    if (!t->settings.input && !has(t, TTY_ICANON | TTY_ISIG | TTY_ECHO))
        return type_raw(t, bytes, count);
    while (done < count && type_key(t, bytes[done], events_out))
        done++;
    return done;
}

/* What was typed ahead while the terminal was raw is typed again, now that lines are made of it. */
static void type_again(struct tty *t, uint32_t *events)
{
    uint8_t bytes[TTY_INPUT_BYTES];
    uint32_t count = 0, local = t->settings.local;
    while (t->input_tail != t->input_head)
        bytes[count++] = t->input[t->input_tail++ % TTY_INPUT_BYTES];
    t->segment_tail = t->segment_head;
    if (t->pseudo) /* otherwise pasted commands would be echoed again after each one */
        t->settings.local &= ~(uint32_t)TTY_ECHO;
    for (uint32_t i = 0; i < count; i++)
        type_key(t, bytes[i], events);
    t->settings.local = local;
}

void tty_configure(struct tty *t, const struct terminal_settings *settings, uint32_t *events_out)
{
    bool was_raw = !has(t, TTY_ICANON), raw = !(settings->local & TTY_ICANON);
    *events_out = 0;
    if (raw && !was_raw && t->line_bytes > 0 && has_room_for(t, t->line_bytes))
        end_line(t);
    t->settings = *settings;
    t->mode = (raw ? TERMINAL_RAW : 0) | (has(t, TTY_ECHO) ? 0 : TERMINAL_NO_ECHO);
    t->paused &= (settings->input & TTY_IXON) != 0;
    t->literal = false;
    if (was_raw && !raw)
        type_again(t, events_out);
}

void tty_set_mode(struct tty *t, uint32_t mode, uint32_t *events_out)
{
    struct terminal_settings settings = defaults;
    if (mode & TERMINAL_RAW)
        settings.input = settings.local = 0;
    if (mode & TERMINAL_NO_ECHO)
        settings.local &= ~(uint32_t)TTY_ECHO;
    if (mode & TERMINAL_BINARY)
        settings.output = 0;
    tty_configure(t, &settings, events_out);
    t->mode = mode;
}
