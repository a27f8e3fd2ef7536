# The IPC runtime, with the stubs that are generated from abi/idl.
$(eval $(call USER_ARCHIVE,libos.a,$(wildcard user/libos/*.c user/libos/*.S) $(IDL_SOURCES),$(WHOLE) $(USER_INCLUDE_OS),$(IDL_STAMP)))
build: $(USER)/libos.a

# Each link compiles the bitcode that it uses again, which pays only for the messages of files, sockets and devices.
# The other stubs are compiled once, for all programs and for the SDK.
FREQUENT_SERVICES := block direct_read directory file names net netdev pipe_ring ring_end scratch socket socket_view
FREQUENT_STUBS := $(foreach name,$(FREQUENT_SERVICES),$(GEN)/idl/$(name)_client.c $(GEN)/idl/$(name)_server.c)
OTHER_STUBS := $(filter-out $(FREQUENT_STUBS),$(IDL_SOURCES))
$(call user_objs,$(OTHER_STUBS)): USER_INCLUDE := -Os $(USER_INCLUDE_OS)
$(call user_objs,$(OTHER_STUBS)): user/libos/rules.mk
