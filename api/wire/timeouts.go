package wire

import "time"

// The HSM's profile gives each key generation a deadline of up to ten minutes, which the node enforces. These limits only
// end a request that has gone wrong in another way.
const (
	// KeygenTimeout limits an operation with x-generates-key. It may wait for another generation, and may need a trial
	// key before its own.
	KeygenTimeout = 30 * time.Minute
	// SetupTimeout limits a step of the initial setup, which generates several keys.
	SetupTimeout = 2 * time.Hour
)

// NoTimeout is a timeout that never expires in practice. It applies to operations with x-long-running, whose work grows
// with the state. The node ends those when they stop making progress.
const NoTimeout = 100 * 365 * 24 * time.Hour
