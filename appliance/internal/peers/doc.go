// Package peers implements the RPCs that nodes send to each other outside the Raft log, and maintains the member list.
//
// Each RPC is a [Method] with a request and a response type; methods.go lists all of them. A [Service] owns the cluster
// port. It dispatches incoming calls to the registered handlers and passes any other method on to package cluster.
package peers
