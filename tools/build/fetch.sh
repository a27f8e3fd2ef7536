#!/bin/bash
# Fetches a third-party package into build/third_party. Run it from the top of the tree; --help has the rules.
PYTHONPATH=$(dirname "$(realpath "$0")")/.. exec /usr/bin/python3 -m shoalsources.fetch "$@"
