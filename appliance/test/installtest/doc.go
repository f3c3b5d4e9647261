// Package installtest installs the packages in Debian containers with systemd; run it with `make test-package`.
// testdata/boot.sh creates the containers on an isolated network, so apt uses only local files.
package installtest
