# The firmware files in the image: docs/operations/firmware.md.
#     FIRMWARE=FOLDER      takes them from a folder that is laid out like /lib/firmware.
#     DEBIAN_FIRMWARE=1    takes them from Debian's non-free packages. A file in FOLDER takes precedence.
FIRMWARE_TABLE := tools/shoalpxe/firmware.txt
# $(1) the number of a column.
firmware_column = $(sort $(shell awk '/^[a-z]/ { gsub(",", " ", $$$(1)); print $$$(1) }' $(FIRMWARE_TABLE)))
DRIVERS_WITH_FIRMWARE := $(call firmware_column,1)
FIRMWARE_WANTED := $(if $(filter 1,$(LINUX)),$(call firmware_column,4))
firmware_in = $(patsubst $(1)/%,%,$(wildcard $(FIRMWARE_WANTED:%=$(1)/%)))
bundle_firmware = $(foreach file,$(2),$(eval $(call BUNDLE_FILE,lib/firmware/$(file),$(1)/$(file) firmware-always)))
.PHONY: firmware-always # a packaged file can be older than the copy that it replaces

ifneq ($(and $(FIRMWARE),$(FIRMWARE_WANTED)),)
FIRMWARE_FOUND := $(call firmware_in,$(FIRMWARE))
$(if $(FIRMWARE_FOUND),,$(error FIRMWARE=$(FIRMWARE) has none of these files: $(FIRMWARE_WANTED)))
$(call bundle_firmware,$(FIRMWARE),$(FIRMWARE_FOUND))
endif

$(if $(filter-out 0 1,$(DEBIAN_FIRMWARE)),$(error DEBIAN_FIRMWARE=$(DEBIAN_FIRMWARE): expected 0 or 1))
ifeq ($(DEBIAN_FIRMWARE),1)
# make fetches the packages as a part of the makefile, and then starts again. So a failure comes before the long build.
include $(THIRD)/firmware/fetched.stamp
$(THIRD)/firmware/fetched.stamp: $(FIRMWARE_TABLE)
	@tools/build/fetch_firmware.sh $(@D) $(call firmware_column,3) && touch $@
FIRMWARE_OF_DEBIAN := $(THIRD)/firmware/root/usr/lib/firmware
$(call bundle_firmware,$(FIRMWARE_OF_DEBIAN),$(filter-out $(FIRMWARE_FOUND),$(call firmware_in,$(FIRMWARE_OF_DEBIAN))))
endif
