# Each folder here but lib and linux is one driver: a process on the driver library, with its manifests beside it.
DRIVERS := $(filter-out lib,$(call folders_with_c,drivers))
DRIVER_FLAGS := $(WHOLE) -Iuser/lib/plain/include -Idrivers/lib/include

$(eval $(call USER_ARCHIVE,libdriver.a,$(wildcard drivers/lib/*.c drivers/lib/*/*.c),$(DRIVER_FLAGS) $(USER_INCLUDE_OS),$(IDL_STAMP)))
$(foreach driver,$(DRIVERS),\
  $(eval $(call PROGRAM,bin/$(driver),$(wildcard drivers/$(driver)/*.c),$(DRIVER_FLAGS),$(USER)/libdriver.a $(USER)/libplain.a))\
  $(call manifests,drivers/$(driver)))

include drivers/third_party.mk
