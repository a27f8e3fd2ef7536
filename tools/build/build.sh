#!/bin/bash
# Builds goals, or all of Shoal, on every CPU, and shows on a terminal that it goes on.
# Usage: build.sh MAKE [GOAL...] (from a recipe)
set -eu

make=$1
shift
[ $# -gt 0 ] || set -- build

BUILD=build
PERIOD_S=2

# Copies make's output by whole lines and keeps the progress line below them, so that the terminal has one writer.
# The line moves only after a moment: a build of nothing says nothing.
show() {
    local made piece line='' progress='' due=$((SECONDS + PERIOD_S))
    # An interrupted make reports each unfinished file before it deletes it, so its output must stay open.
    trap '' HUP INT TERM
    set +e
    while :; do
        if IFS= read -r -t "$PERIOD_S" piece; then
            printf '\r\033[K%s\n' "$line$piece"
            line=
        elif [ $? -gt 128 ]; then # the time is up
            line+=$piece
        else
            break
        fi
        if [ "$SECONDS" -ge "$due" ]; then
            made=$(find "$BUILD" -newer "$1" -name '*.o' -not -path '*/build-*' 2>/dev/null | wc -l) # files vanish meanwhile
            progress="build: $made files compiled, $SECONDS s"
            due=$((SECONDS + PERIOD_S))
        fi
        printf '\r\033[K%s' "$progress"
    done
    printf '\r\033[K%s' "$line$piece"
}

jobs=-j$(nproc)
[[ " ${MAKEFLAGS-} " != *" -j"* ]] || jobs= # the caller has said how many
set -- "$make" --no-print-directory -s ${jobs:+"$jobs"} "$@"
[ -t 1 ] || exec "$@"
begin=$(mktemp)
trap 'rm -f "$begin"' EXIT
if [ -t 2 ]; then "$@" 2>&1; else "$@"; fi | show "$begin"
exit "${PIPESTATUS[0]}"
