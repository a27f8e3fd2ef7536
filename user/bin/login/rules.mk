$(call manifests,user/bin/login)

# The screen's shell has the same rights as the serial console's. A configured `run` command belongs to that one alone.
$(BUILD)/root/svc/screen_shell: $(BUILD)/root/svc/shell
	@sed 's/^terminal tty0$$/terminal tty2\nneeds screen\nunless run any/' $< >$@
ROOT_FILES += $(BUILD)/root/svc/screen_shell
