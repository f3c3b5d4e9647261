// Package offline implements the cryptoserved commands that do not load a node's replicated state. They work whether or
// not the node is running, and some need no node at all. Commands that open the components of a stopped node, such as
// restore and force-new, are in package appliance.
package offline
