/* A program tells the counter where a measure begins and ends with a no-op, whose operand is four letters. */
#pragma once

#define MARK_NOP   "\x0f\x1f\x80"
#define MARK_BEGIN "SIZ("
#define MARK_END   "SIZ)"
#define MARK_BYTES 7u

#define MARK(letters) __asm__ volatile(".byte 0x0f, 0x1f, 0x80; .ascii \"" letters "\"" ::: "memory")
