// Package installtest installs the packages on Debian machines with a real systemd: `make e2e-install`. The machines are containers
// with a network of their own, which testdata/boot.sh makes. They have no way out: apt finds everything on the machine itself.
package installtest
