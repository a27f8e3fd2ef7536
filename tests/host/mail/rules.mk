# The parts of the mail sender that do no I/O.
HOST_SRCS_mail := $(addprefix user/servers/mail/,failure.c message.c outbox.c) $(addprefix lib/sched/state/,notice.c stored.c) \
  user/lib/cli/lines.c lib/base/format.c tests/host/lib/base_assert.c
HOST_FLAGS_mail := -O1 -D_GNU_SOURCE -iquote user/servers -Iuser/lib/cli/include -Ilib/sched/include -Ilib/base/include
