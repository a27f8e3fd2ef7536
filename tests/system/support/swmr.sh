#!/bin/bash
# Usage: swmr.sh WRITER READER. Rank 0 runs the writer's command. Rank 1 runs the reader's once the writer has opened the file.
[ "$PMI_RANK" != 0 ] || exec $1
until [ -e SWMR_WRITER_MESSAGE ]; do sleep 0.1; done
rm SWMR_WRITER_MESSAGE
exec $2
