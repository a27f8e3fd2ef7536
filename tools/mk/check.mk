# Checks that run nothing: format, the include rule, static analysis, the golden ABI file, lint, types and the manual.
# CHECKS="format abi" selects some. `make format` formats the source and renews the generated files.
CHECKS ?=
.PHONY: check format lint-needs
check: setup-test $(IDL_STAMP)
	@$(if $(filter tidy,$(or $(CHECKS),tidy)),tools/build/build.sh $(MAKE) build lint-needs)
	@$(PYTHON) tools/check/check.py $(CHECKS)
format: setup-test
	@$(PYTHON) tools/check/check.py --write

# clang-tidy reads generated and third-party headers, and takes each file's flags from these targets.
lint-needs: build test-needs
