package testbed

import (
	"context"

	"cryptoserve/engine"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

// AtProtocol creates the cluster at a protocol version.
func AtProtocol(version uint32) Option {
	return CreatedWith(func(c *entity.Cluster) { c.CommandVersion = version })
}

// CreatedWith edits the record with which the cluster is created.
func CreatedWith(edit func(*entity.Cluster)) Option {
	return func(c *engine.Config) { c.Store = editingStore{c.Store, edit} }
}

type editingStore struct {
	usecase.Store

	edit func(*entity.Cluster)
}

func (s editingStore) Propose(ctx context.Context, c command.Command) (command.Outcome, error) {
	if create, ok := c.(command.CreateCluster); ok {
		s.edit(&create.Cluster)
		c = create
	}
	return s.Store.Propose(ctx, c)
}
