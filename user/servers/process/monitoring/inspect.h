/* Read-only views of this machine, with which `status`, `top` and `log` work from any node. */
#pragma once

#include <idl/process.h>

err_t inspect_machine(struct request *r, const struct process_machine_in *in, struct process_machine_out *out);
err_t inspect_services(struct request *r, const struct process_services_in *in, struct process_services_out *out);
err_t inspect_log(struct request *r, const struct process_kernel_log_in *in, struct process_kernel_log_out *out);
err_t log_unsupported(struct request *r, const struct process_unsupported_in *in, struct process_unsupported_out *out);
err_t inspect_protection(struct request *r, const struct process_protection_in *in, struct process_protection_out *out);
