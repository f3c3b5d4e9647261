// Package join implements the protocol by which a new node joins a cluster: the handler on the cluster port and the
// joining node's client.
//
// The new node starts with an invitation code, which contains a secret and the fingerprint of the cluster's CA
// certificate. The node authenticates the cluster by that fingerprint. The cluster authenticates the node by the secret
// until an operator has verified the node's fingerprint, and by the node's own key pair (the node key) afterward. The
// protocol has three JSON POST requests, each of which includes the secret:
//
//	/v1/request    submits the node's details, signed by its node key, and consumes the code
//	/v1/status     returns the request's state and, once approved, the cluster keys wrapped for the node's HSM
//	/v1/complete   submits signed proof that the HSM holds the keys, which makes the node a member
//
// Errors are problem documents, as in the API. Unknown, used and expired codes all get the same response.
package join
