// Package vmtest boots the virtual appliance in QEMU, without KVM; run it with `make test-vm`. The machines can reach
// only each other, and the test reaches them through loopback ports.
package vmtest
