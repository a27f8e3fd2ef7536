/* Turns key presses into terminal input, with a US layout. Keys are numbered as in the USB HID usage tables. */
#pragma once

#include <abi/types.h>

enum { KEY_FIRST = 0x04, KEY_CAPS_LOCK = 0x39, KEY_FIRST_MODIFIER = 0xe0 };

/* Types the key on the screen's terminal. Bit n of `modifiers` is set while key KEY_FIRST_MODIFIER + n is down. */
void keyboard_press(uint8_t key, uint8_t modifiers);
