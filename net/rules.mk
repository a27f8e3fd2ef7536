# The network server: lwIP from the distribution's source with the port, and our own two parts.
LWIP := $(BUILD)/lwip
$(eval $(call THIRD_PARTY_BUILD,$(LWIP),tools/build/lwip.sh,lwip,$(call patches_of,lwip)))
LWIP_CORE := altcp altcp_alloc altcp_tcp def dns inet_chksum init ip mem memp netif pbuf raw stats sys tcp tcp_in tcp_out \
  timeouts udp ipv4/dhcp ipv4/etharp ipv4/icmp ipv4/ip4 ipv4/ip4_addr ipv4/ip4_frag \
  $(addprefix ipv6/,ethip6 icmp6 inet6 ip6 ip6_addr ip6_frag mld6 nd6)
LWIP_SOURCES := $(LWIP_CORE:%=$(LWIP)/src/core/%.c) $(LWIP)/src/netif/ethernet.c $(LWIP)/src/apps/sntp/sntp.c
LWIP_FLAGS := $(WHOLE) -Ilib/base/include -isystem net/port/include -isystem $(LWIP)/src/include
# The compiler lists no system headers as prerequisites.
LWIP_HEADERS := $(LWIP).stamp lib/base/include/base/checksum.h $(wildcard net/port/include/*.h net/port/include/*/*.h)
LWIP_FLAGS_timeouts := -DLWIP_IPV6_MLD=0
LWIP_FLAGS_tcp := -Wno-tautological-constant-out-of-range-compare
LWIP_REDIRECTS_dhcp := -Ddns_setserver=resolve_dhcp_server -Dudp_recv=options_dhcp_listen -Dnetif_set_addr=options_dhcp_bind
LWIP_REDIRECTS_sntp := -Dpbuf_get_at=ntp_header_byte -Dudp_sendto=ntp_send
LWIP_OBJS := $(LWIP_SOURCES:$(LWIP)/%.c=$(USER)/lwip/%.o)

$(LWIP_SOURCES): $(LWIP).stamp ;
$(LWIP_OBJS): $(USER)/lwip/%.o: $(LWIP)/%.c $(LWIP_HEADERS)
	@$(MAKE_FOLDER)
	@$(COMPILE) $(USER_CFLAGS) $(LWIP_FLAGS) $(LWIP_FLAGS_$(*F)) $(LWIP_REDIRECTS_$(*F)) -Iuser/lib/plain/include -c $< -o $@
	@$(if $(LWIP_REDIRECTS_$(*F)),tools/build/check_redirects.sh $@ $(LWIP_REDIRECTS_$(*F)))
-include $(LWIP_OBJS:.o=.d)
$(LWIP_OBJS): $(FLAGS) net/rules.mk
$(USER)/liblwip.a: $(LWIP_OBJS)
	@rm -f $@
	@llvm-ar rcs $@ $^

NET_SOURCES := $(wildcard net/server/*.c net/server/*/*.c net/peer/*.c net/port/*.c)
$(NET_SOURCES:%.c=$(USER)/programs/bin/net.dir/%.o): $(LWIP_HEADERS)
$(eval $(call PROGRAM,bin/net,$(NET_SOURCES),$(LWIP_FLAGS) -Iuser/lib/plain/include,$(USER)/liblwip.a $(USER)/libplain.a))
$(call manifests,net/server)
