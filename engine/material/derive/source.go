package derive

import (
	"context"

	"cryptoserve/engine/sensitive"
)

// Source derives the keys of one purpose, and no others. Pass it instead of the HSM, which derives any key.
type Source struct {
	hsm     HSM
	purpose string
}

// For returns the Source of a purpose.
func For(t HSM, purpose string) Source { return Source{hsm: t, purpose: purpose} }

// Key is the function Key for the source's purpose.
func (s Source) Key(ctx context.Context, generation uint32, parts ...string) (sensitive.Bytes, error) {
	return Key(ctx, s.hsm, generation, s.purpose, parts...)
}

// Active returns the generation number of the cluster's master key.
func (s Source) Active() uint32 { return s.hsm.Generation("") }

// Held returns the generation numbers of all master keys in the HSM, newest first.
func (s Source) Held() []uint32 { return s.hsm.Held() }
