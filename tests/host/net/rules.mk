# The network server on the host; see machine.h. The fuzz target `net` links the same archive.
NET_HOST := $(HOST_OUT)/net/server
NET_HOST_FLAGS := $(FAKE_KERNEL_FLAGS)
NET_HOST_LDFLAGS := -Wl,--wrap=os_call,--wrap=os_serve,--wrap=heap_allocate,--wrap=heap_allocate_zeroed,--wrap=heap_free
NET_HOST_OWN := $(patsubst %.c,$(NET_HOST)/%.o,$(filter-out net/port/clock.c,$(NET_SOURCES)))
NET_HOST_LWIP := $(patsubst %.c,$(NET_HOST)/%.o,$(LWIP_SOURCES))
NET_HOST_REST := $(patsubst %.c,$(NET_HOST)/%.o,$(addprefix tests/host/net/,clock.c machine.c nic.c path.c process.c) \
  $(addprefix user/libos/,hosts.c ring_server.c serve.c setting.c shares.c stub.c sync.c watch.c) \
  $(filter $(foreach name,net socket file capture ring_end,$(GEN)/idl/$(name)_%),$(IDL_SOURCES)))
NET_HOST_OBJECTS := $(NET_HOST_OWN) $(NET_HOST_LWIP) $(NET_HOST_REST)

$(NET_HOST_OWN) $(NET_HOST_LWIP): private NET_HOST_OPTIONS = $(FUZZ_COVERAGE) $(filter-out $(WHOLE),$(LWIP_FLAGS))
$(NET_HOST_LWIP): private NET_HOST_OPTIONS += -w -fno-sanitize=undefined $(LWIP_FLAGS_$(basename $(@F))) $(LWIP_REDIRECTS_$(basename $(@F)))
$(NET_HOST_OBJECTS): $(NET_HOST)/%.o: %.c tests/host/net/rules.mk | $(IDL_STAMP) $(LWIP).stamp
	@$(MAKE_FOLDER)
	@$(COMPILE) $(HOST_CFLAGS) $(UNOPTIMISED) -fno-strict-aliasing -Iabi/include -Itests/host/include $(NET_HOST_FLAGS) $(NET_HOST_OPTIONS) -c $< -o $@
$(NET_HOST_OWN) $(NET_HOST_LWIP): $(LWIP_HEADERS)
-include $(NET_HOST_OBJECTS:.o=.d)
$(NET_HOST).a: $(NET_HOST_OBJECTS) $(FAKE_KERNEL:%.c=$(SANITIZED)/%.o) $(patsubst %,$(SANITIZED)/lib/base/%.o,crc32c drbg format ring sha256 shares)
	@rm -f $@; ar rcs $@ $^

HOST_FLAGS_net := $(NET_HOST_FLAGS) -iquote net/server -idirafter net/port/include -isystem $(LWIP)/src/include
HOST_NEEDS_net := $(IDL_STAMP) $(LWIP_HEADERS)
HOST_ARCHIVES_net := $(NET_HOST).a
HOST_LIBS_net := $(NET_HOST_LDFLAGS)
