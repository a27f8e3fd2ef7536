#!/bin/bash
# Runs one line of a recipe, and appends its CPU time and its target to $BUILD_TIMES. Usage: timed.sh =TARGET BASH_ARG...
# The equals sign keeps the argument when make runs a command for no target.
target=${1#=}
shift
TIMEFORMAT="%U %S ${target//%/%%}"
{ time bash "$@" 2>&3 3>&-; } 3>&2 2>>"$BUILD_TIMES"
