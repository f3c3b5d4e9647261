// Package setup validates the input of initial setup and of a join through the setup API. It tests the resources that
// the node will need, such as its ports, backup targets and HSM, and removes its test data afterward.
package setup
