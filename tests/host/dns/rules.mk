HOST_SRCS_dns := user/servers/images/dns_message.c
HOST_FLAGS_dns := -Iuser/servers/images -Ilib/base/include
