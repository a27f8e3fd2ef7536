HOST_SRCS_dns := tests/host/lib/base_assert.c $(addprefix user/servers/images/dns/,dns_forward.c dns_message.c) $(CARES)/hooks.c
HOST_FLAGS_dns := -Iuser/servers/images -Ilib/base/include $(CARES_INCLUDE)
HOST_NEEDS_dns := $(THIRD)/c-ares/src.stamp
HOST_ARCHIVES_dns := $(HOST_OUT)/dns/c-ares/libcares.a
HOST_LIBS_dns := -Wl,--gc-sections
$(eval $(call THIRD_PARTY_BUILD,$(HOST_OUT)/dns/c-ares,$(CARES)/archive.sh,c-ares,,$(CLANG)))
$(HOST_ARCHIVES_dns): $(HOST_OUT)/dns/c-ares.stamp ;
