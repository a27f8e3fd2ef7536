HOST_SRCS_sdk := user/sdk/lib/stuck.c user/sdk/lib/session.c user/sdk/lib/waits.c user/sdk/lib/locks.c user/sdk/lib/outcome.c user/sdk/lib/deadline.c tests/host/sdk/fake.c \
  $(FAKE_KERNEL)
HOST_FLAGS_sdk := -O0 $(FAKE_KERNEL_FLAGS) -Iuser/sdk/include
HOST_NEEDS_sdk := $(IDL_STAMP)
