PROGRAM_FLAGS_shoal += -Ilib/wire/include
