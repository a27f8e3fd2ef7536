#!/bin/bash
# Fails if a tool that a set of packages needs is missing or too old. Usage: check_versions.sh SET
# Debian 12 and 13 have only earlier versions of these tools, so setup.sh cannot install them.
set -eu
# shellcheck source=tools/build/versions
. "$(dirname "$0")/versions"
status=0

require() {
    local name=$1 least=$2 program=$3 found
    found=$("${@:3}" 2>/dev/null | grep -oE -m1 '[0-9]+(\.[0-9]+)+' | head -n 1) || true
    if [ -z "$found" ]; then
        echo "setup: Shoal needs $name $least or later, but no \`$program\` works. Install it, and add it to PATH." >&2
        status=1
    elif ! printf '%s\n' "$least" "$found" | sort --check=quiet --version-sort; then
        echo "setup: Shoal needs $name $least or later, but $(command -v "$program") is $found. Put a newer one first in PATH." >&2
        status=1
    fi
}

case $1 in
run) require GCC "$GCC_LEAST" gcc -dumpfullversion ;;
test)
    require CMake "$CMAKE_LEAST" cmake --version
    require Node.js "$NODE_LEAST" node --version
    ;;
esac
exit "$status"
