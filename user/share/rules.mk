# Everything below user/share is share/ in the bundle.
$(foreach file,$(shell find user/share -type f ! -name rules.mk),$(eval $(call BUNDLE_FILE,$(file:user/%=%),$(file))))
