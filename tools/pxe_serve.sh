#!/bin/bash
# Another spelling of `tools/pxe serve`. Usage: pxe_serve.sh INTERFACE BUILD [--print]
exec "$(dirname "$0")/pxe" serve "$1" --build "$2" "${@:3}"
