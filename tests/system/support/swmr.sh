#!/bin/bash
# Usage: swmr.sh WRITER READER. Rank 0 runs the writer's command. Rank 1 runs the reader's once the writer has opened the file,
# and again once it has closed it.
await() { until [ -e "$1" ]; do sleep 0.1; done; }

if [ "$PMI_RANK" = 0 ]; then
  trap 'touch WRITER_HAS_ENDED' EXIT
  LD_PRELOAD="$LD_PRELOAD $(type -P hold_swmr_close.so)" $1
  exit
fi
await SWMR_WRITER_MESSAGE
rm SWMR_WRITER_MESSAGE
$2
status=$?
touch READER_HAS_ENDED
[ "$status" = 0 ] || exit "$status"
await WRITER_HAS_ENDED
exec $2
