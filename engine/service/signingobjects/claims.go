package signingobjects

import (
	"slices"
	"sync"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// claims holds the labels and IDs of the keys that this node is creating, which checkUnclaimed cannot see yet. Its zero
// value is ready to use.
type claims struct {
	mu      sync.Mutex
	pending map[*KeySpec]claim
}

type claim struct {
	app *entity.Application
	key string
}

// add claims the labels and IDs of a request until release, unless another application's request has one of them.
func (c *claims) add(in *KeySpec, app *entity.Application, key string) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	for spec, other := range c.pending {
		sameContext := other.app.Tenant == app.Tenant && spec.Context == in.Context
		if !sameContext || other.app.ID == app.ID {
			continue
		}

		labels := []keys.ObjectLabel{spec.Private, spec.Public}
		if slices.ContainsFunc(labels, sharesWith(in.Private)) || slices.ContainsFunc(labels, sharesWith(in.Public)) {
			return labelTaken(other.key)
		}
	}

	if c.pending == nil {
		c.pending = map[*KeySpec]claim{}
	}
	c.pending[in] = claim{app, key}
	return nil
}

func (c *claims) release(in *KeySpec) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.pending, in)
}
