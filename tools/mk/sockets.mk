# The IPv6 part of lwIP. services_drivers.mk builds the rest.
LWIP6_NAMES := ethip6 icmp6 inet6 ip6 ip6_addr ip6_frag nd6
LWIP6_OBJS := $(LWIP6_NAMES:%=$(USER)/lwip/ipv6/%.o)

$(LWIP6_OBJS): $(USER)/lwip/ipv6/%.o: $(LWIP).stamp net/port/include/lwipopts.h $(FLAGS)
	@mkdir -p $(@D)
	@$(CLANG) $(USER_CFLAGS) $(LWIP_FLAGS) -Iuser/lib/plain/include -c $(LWIP)/src/core/ipv6/$*.c -o $@
$(USER)/liblwip.a: $(LWIP6_OBJS)

# Servers on the data path use no vector registers unless they ask for them: a thread that touches one pays for a trap
# and for saving the extended state at every switch.
INTEGER_ONLY := lwip obj/user/libos obj/user/lib/plain obj/gen obj/lib/base $(patsubst %,programs/bin/%.dir,net virtio_net names)
$(foreach folder,$(INTEGER_ONLY),$(USER)/$(folder)/%.o): USER_CFLAGS += -mno-implicit-float
