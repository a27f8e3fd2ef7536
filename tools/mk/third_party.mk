# Sources of others: $(THIRD)/NAME/src, unpacked from the distribution's source packages. Depend on $(THIRD)/NAME/src.stamp.
$(THIRD)/%/src.stamp: tools/build/sources.toml
	@tools/build/fetch.sh $* && touch $@
.PRECIOUS: $(THIRD)/%/src.stamp

# $(call patches_of,PACKAGE): what apply_patches.sh reads. The folder's time changes when a patch is removed.
patches_of = tools/build/apply_patches.sh tools/patches/$(1) $(wildcard tools/patches/$(1)/*)

# $(call THIRD_PARTY_BUILD,FOLDER,SCRIPT,PACKAGES,INPUTS,COMPILER): SCRIPT fills FOLDER, unless the cache has the result.
# Depend on FOLDER.stamp. INPUTS are all other files that the script reads; NAME.stamp stands for the folder NAME.
THIRD_PARTY_TOOLS := $(addprefix tools/build/,third_party.sh compile_many.py check_redirects.sh)
define THIRD_PARTY_BUILD
$(1).stamp: $(2) $(patsubst %,$(THIRD)/%/src.stamp,$(3)) $(4) $(THIRD_PARTY_TOOLS) $(FLAGS) $(lastword $(filter %.mk,$(MAKEFILE_LIST)))
	@tools/build/cache.sh $(1) "$$$$($(CLANG) --version)" $(2) $(patsubst %,$(THIRD)/%/version,$(3)) $(THIRD_PARTY_TOOLS) \
	  $(patsubst $(NEWLIB),$(NEWLIB)/include,$(4:.stamp=)) -- tools/build/third_party.sh $(1) $(2) $(5)
	@touch $$@
endef

# $(call THIRD_PARTY_ARCHIVES,NAME,SCRIPT,PACKAGES,INPUTS,ARCHIVES,FLAGS): the same for $(ARCHIVES)/NAME, compiled against the
# C library's headers. A change to the C library's code only relinks.
ARCHIVES := $(BUILD)/archives
define THIRD_PARTY_ARCHIVES
$(call THIRD_PARTY_BUILD,$(ARCHIVES)/$(1),$(2),$(3),$(4) $(NEWLIB_STAMP) $(LIBC_HEADERS),\
  $(CLANG) $(filter-out -g,$(USER_CFLAGS)) $(OLDER_STANDARD) $(6) $(USER_INCLUDE_C))
$(addprefix $(ARCHIVES)/$(1)/,$(5)): $(ARCHIVES)/$(1).stamp ;
endef
