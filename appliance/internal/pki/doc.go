// Package pki manages a node's certificates: the cluster CA, the CA of the API, the server certificates (including one
// from an external CA) and the peer certificate of the cluster port. The CA key and the node key are protected by the
// HSM.
package pki
