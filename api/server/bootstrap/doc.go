// Package bootstrap serves the API of a node that is unprovisioned (not yet set up) or sealed (not logged in to its
// HSM). Such a node has no usable keys and cannot authenticate users. It reports its state to any caller. Initial
// setup, joining a cluster and unsealing require the setup code, a secret that the node writes to its data directory.
// openapi.yaml describes the routes.
package bootstrap
