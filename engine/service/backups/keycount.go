package backups

import (
	"maps"
	"sync"
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Even without reading them, an update visits every part of the inventory. If there are more than manyParts, updates are
// at least updatePause apart. This limits the work that unauthenticated status requests can cause.
const (
	manyParts   = 1000
	updatePause = time.Second
)

// keyCount holds the last result of keysNotBackedUp, so that the next call reads only the keys that have changed.
type keyCount struct {
	mu sync.Mutex

	// The counts are valid for one backup and one set of live master key generations.
	run      *entity.BackupRun
	backedUp int // the size of the backup's inventory
	live     map[uint32]bool
	byPart   map[uint64]int // by keys.InventoryPart.ID

	revision  any // the usecase.KeyRevision of the state
	missing   int
	updatedAt time.Time
}

// keysNotBackedUp counts the keys in use that the latest retrievable backup lacks.
func (s *Service) keysNotBackedUp(result *checkResult) int {
	c := &s.keyCount
	c.mu.Lock()
	defer c.mu.Unlock()

	view := s.store.View()
	revision := usecase.KeyRevision(view)
	live := liveGenerations(view)

	sameBackup := c.run == result.latest && c.backedUp == len(result.keys)
	if !sameBackup || !maps.Equal(c.live, live) {
		c.run = result.latest
		c.backedUp = len(result.keys)
		c.live = live
		c.byPart = nil
		c.revision = nil
	}

	pausing := len(c.byPart) > manyParts && time.Since(c.updatedAt) < updatePause
	if c.revision != revision && !pausing {
		c.update(view, result.keys)
		c.revision = revision
		c.updatedAt = time.Now()
	}
	return c.missing
}

func (c *keyCount) update(view usecase.View, backup keys.Inventory) {
	byPart := make(map[uint64]int, len(c.byPart))
	current := keys.Inventory{}
	c.missing = 0

	for part := range view.KeyInventoryParts() {
		missing, known := c.byPart[part.ID]
		if !known || part.ID == 0 {
			clear(current)
			part.AddTo(current)
			missing = current.MissingFrom(backup, c.live)
		}

		byPart[part.ID] = missing
		c.missing += missing
	}
	c.byPart = byPart
}

func liveGenerations(view usecase.View) map[uint32]bool {
	live := map[uint32]bool{}
	for _, m := range view.MasterKeys() {
		if m.Live() {
			live[m.Generation] = true
		}
	}
	return live
}
