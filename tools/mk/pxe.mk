# make pxe-serve IFACE=eth1 [CONF=FILE] [DHCP=server|proxy] [SIGN_KEY=FILE SIGN_CERT=FILE]: docs/operations/pxe.md.
.PHONY: pxe-serve
pxe-serve: setup-pxe
	@tools/build/build.sh $(MAKE) product
	@tools/pxe serve "$(IFACE)" --build $(BUILD) $(if $(CONF),--config "$(CONF)") $(if $(DHCP),--dhcp "$(DHCP)") \
	  $(if $(SIGN_KEY),--sign-key "$(SIGN_KEY)") $(if $(SIGN_CERT),--sign-cert "$(SIGN_CERT)")

$(eval $(call C_PROGRAM,bin/announce,user/servers/announce/main.c,-Iuser/sdk/include,$(USER)/libcluster.a))
$(BUILD)/root/svc/announce: user/servers/announce/announce.svc
	@install -D -m 644 $< $@
ROOT_FILES += $(BUILD)/root/svc/announce
