HOST_SRCS_steer := user/servers/node/steer.c
HOST_FLAGS_steer := -Iuser/servers/node -Ilib/base/include
