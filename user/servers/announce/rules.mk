# Tells the PXE server which node this machine became.
$(eval $(call C_PROGRAM,bin/announce,user/servers/announce/main.c,-Iuser/sdk/include,$(USER)/libcluster.a))
$(call manifests,user/servers/announce)
