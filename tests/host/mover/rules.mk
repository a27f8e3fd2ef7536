HOST_SRCS_mover := user/bin/mover/rounds.c
HOST_FLAGS_mover := -iquote user/bin/mover
