#!/bin/bash
# Builds goals, or all of Shoal, on every CPU, and shows on a terminal that it goes on.
# Usage: build.sh MAKE [GOAL...] (from a recipe)
set -eu

make=$1
shift
[ $# -gt 0 ] || set -- build

BUILD=build
PERIOD_S=2

# The line moves only after a moment: a build of nothing says nothing.
show() {
    local made
    while sleep "$PERIOD_S"; do
        made=$(find "$BUILD" -newer "$1" -name '*.o' -not -path '*/build-*' 2>/dev/null | wc -l) # files vanish meanwhile
        printf '\r\033[Kbuild: %d files compiled, %d s\r' "$made" "$SECONDS"
    done
}

jobs=-j$(nproc)
[[ " ${MAKEFLAGS-} " != *" -j"* ]] || jobs= # the caller has said how many
begin=$(mktemp)
shower=
trap 'rm -f "$begin"' EXIT
[ ! -t 1 ] || { show "$begin" & shower=$!; }
status=0
"$make" --no-print-directory -s $jobs "$@" || status=$?
if [ -n "$shower" ]; then
    kill "$shower" 2>/dev/null || true
    wait "$shower" 2>/dev/null || true
    printf '\r\033[K'
fi
exit "$status"
