// Package bootstrap serves the API of a node that is unprovisioned or sealed. Such a node has no keys and cannot
// authenticate users, so it reports its state to everyone, and offers initial setup, joining and unsealing to callers
// who present the setup code. openapi.yaml describes the routes.
package bootstrap
