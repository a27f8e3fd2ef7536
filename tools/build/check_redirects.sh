#!/bin/bash
# Fails if a third-party object no longer makes a call that a compiler flag redirects to Shoal's code.
# Usage: check_redirects.sh OBJECT -DOLD=NEW...
set -eu -o pipefail
called=$(llvm-nm --undefined-only --just-symbol-name "$1")
for flag in "${@:2}"; do
    grep -qx -- "${flag#*=}" <<<"$called" || { echo "$1 is not changed by: $flag" >&2; exit 1; }
done
