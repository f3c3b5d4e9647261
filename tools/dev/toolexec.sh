#!/bin/sh
# Runs the compiler or the linker: go build -toolexec tools/dev/toolexec.sh
#
# Most runs end before they need a garbage collection, which saves a tenth of their CPU time. The output and its key in
# the build cache do not change. Set for the go command itself, these variables would also reach the tests.
GOGC=off GOMEMLIMIT=1GiB exec "$@"
