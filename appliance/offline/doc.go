// Package offline implements the cryptoserved commands that do not open a node. They work whether or not the node runs,
// and some need no node at all. Commands that open the parts of a stopped node, such as restore and force-new, are in
// package appliance.
package offline
