/* The key map, and the connection to the screen driver. */
#include <driver/keyboard.h>
#include <idl/input.h>
#include <os/service.h>
#include <os/syscall.h>
#include <string.h>

enum { KEY_INSERT = 0x49, KEY_UP = 0x52, KEY_PAD_FIRST = 0x54, KEY_PAD_LAST = 0x63 };
enum { CONTROL = 0x11, SHIFT = 0x22, ALT = 0x44, SCREEN_WAIT_MS = 2000 };

static const char plain[] = "abcdefghijklmnopqrstuvwxyz1234567890\r\033\177\t -=[]\\\\;'`,./";
static const char shifted[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ!@#$%^&*()\r\033\177\t _+{}||:\"~<>?";
static const char keypad[] = "/*-+\r1234567890.";
static const char *const navigation[] = {"\033[2~", "\033[H", "\033[5~", "\033[3~", "\033[F",
                                         "\033[6~", "\033[C", "\033[D",  "\033[B",  "\033[A"};
static_assert(sizeof plain - 1 == KEY_CAPS_LOCK - KEY_FIRST && sizeof shifted == sizeof plain, "a character per key");

static bool caps_lock;

/* Looking the screen up each time also finds a restarted driver. */
static void type(const char *bytes, size_t count)
{
    handle_t screen;
    if (os_lookup("screen", os_deadline_ms(SCREEN_WAIT_MS), &screen) != E_OK)
        return;
    input_type(screen, DEADLINE_NEVER, bytes, (uint32_t)count);
    os_handle_close(screen);
}

static void type_character(uint32_t index, uint8_t modifiers)
{
    bool capital = caps_lock && plain[index] >= 'a' && plain[index] <= 'z';
    char bytes[] = {'\033', (!!(modifiers & SHIFT) != capital ? shifted : plain)[index]};
    if ((modifiers & CONTROL) && bytes[1] >= '@' && bytes[1] <= 'z')
        bytes[1] &= 0x1f;
    if (modifiers & ALT)
        type(bytes, 2);
    else
        type(bytes + 1, 1);
}

void keyboard_press(uint8_t key, uint8_t modifiers)
{
    if (key == KEY_CAPS_LOCK)
        caps_lock = !caps_lock;
    else if (key >= KEY_FIRST && key < KEY_CAPS_LOCK)
        type_character(key - KEY_FIRST, modifiers);
    else if (key >= KEY_INSERT && key <= KEY_UP)
        type(navigation[key - KEY_INSERT], strlen(navigation[key - KEY_INSERT]));
    else if (key >= KEY_PAD_FIRST && key <= KEY_PAD_LAST)
        type(&keypad[key - KEY_PAD_FIRST], 1);
}
