# make pxe-serve IFACE=eth1 [UPLINK=eth0] [CONF=FILE] [DHCP=server|proxy] [SIGN_KEY=FILE SIGN_CERT=FILE] [FIRMWARE=FOLDER]
# [DEBIAN_FIRMWARE=1]: docs/operations/pxe.md.
.PHONY: pxe-serve
pxe-serve: setup-pxe
	@tools/build/build.sh $(MAKE) product
	@tools/pxe serve "$(IFACE)" --build $(BUILD) $(if $(CONF),--config "$(CONF)") $(if $(DHCP),--dhcp "$(DHCP)") \
	  $(if $(UPLINK),--uplink "$(UPLINK)") $(if $(SIGN_KEY),--sign-key "$(SIGN_KEY)") $(if $(SIGN_CERT),--sign-cert "$(SIGN_CERT)")
