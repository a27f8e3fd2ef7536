# Releases: `make dist` writes build/shoal-VERSION.tar.gz; `make install` puts the same tree under PREFIX.
PREFIX ?= /usr/local
DESTDIR ?=

.PHONY: release-files dist install uninstall
release-files: setup
	@tools/build/build.sh $(MAKE) product $(BUILD)/check-config $(BUILD)/sdk.stamp
dist: release-files
	@$(PYTHON) tools/build/release.py dist $(BUILD)
install: release-files
	@$(PYTHON) tools/build/release.py install "$(DESTDIR)$(PREFIX)"
uninstall:
	@$(PYTHON) tools/build/release.py uninstall "$(DESTDIR)$(PREFIX)"
