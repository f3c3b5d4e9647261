// Package setup validates the input of initial setup and of a join through the setup API. It tries what the node will
// need, such as its ports, backup targets and HSM, and leaves nothing behind.
package setup
