HOST_SRCS_watchdog := $(addprefix drivers/watchdog/,ipmi.c kcs.c tco.c wdat.c) lib/base/format.c
HOST_FLAGS_watchdog := -Idrivers/watchdog -Ilib/base/include
