// Package hsmops administers a node's HSM: opening it with the configured PIN, creating a SoftHSM2 token, provisioning
// and recovering keys, changing the PIN, and the master key operations that the engine requests.
package hsmops
