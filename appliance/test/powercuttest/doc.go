// Package powercuttest cuts the power to a node's file system while clients write, and checks that nothing acknowledged
// is lost. Run it with "make test-powercut", which needs root and a loop device.
package powercuttest
