# Host packages. `setup` installs what building and running need; `setup-SET` adds tools/build/packages/SET/*.txt.
# A set is installed again only when its lists change.
PACKAGE_SETS := $(notdir $(wildcard tools/build/packages/*))
.PHONY: setup $(PACKAGE_SETS:%=setup-%)
setup: setup-run
$(PACKAGE_SETS:%=setup-%): setup-%: $(BUILD)/setup-%.done
$(PACKAGE_SETS:%=$(BUILD)/setup-%.done): $(BUILD)/setup-%.done: tools/build/setup.sh tools/build/versions \
  $$(wildcard tools/build/packages/%/*.txt)
	@mkdir -p $(BUILD)
	@tools/build/check_versions.sh $*
	@tools/build/setup.sh $* $@
$(patsubst %,$(BUILD)/setup-%.done,$(filter-out run,$(PACKAGE_SETS))): | $(BUILD)/setup-run.done
# `make build` needs it before the first of its own files, also with -j: a part of the makefile is made before all else.
ifneq ($(filter build sdk,$(MAKECMDGOALS)),)
include $(BUILD)/setup-run.done
endif
