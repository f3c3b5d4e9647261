package state

import (
	"bufio"
	"fmt"
	"io"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// backupKeys collects what ReadKeys needs from the records that pass by.
type backupKeys struct {
	inventory   keys.Inventory
	generations map[uint32]bool // that keys outside the inventory depend on
	legacy      map[keys.LegacyCount]int
	kept        *memdb.Txn // has only the master keys and the cluster settings
}

// ReadKeys decodes each record in the output of Backup.Write and verifies the trailer, without building a state. It
// returns what View.KeyInventory would, and the live master keys for which Backup.KeysUnder would name something. The
// reader must authenticate the data.
func ReadKeys(r io.Reader) (inventory keys.Inventory, needed []*entity.MasterKey, err error) {
	c := &backupKeys{
		inventory: keys.Inventory{}, generations: map[uint32]bool{}, legacy: map[keys.LegacyCount]int{},
		kept: New().Txn(true),
	}
	defer c.kept.Abort()

	if err := c.read(r); err != nil {
		return nil, nil, fmt.Errorf("cluster: read backup: %w", err)
	}

	for kind, n := range c.legacy {
		addCount(c.kept, kind, n)
		c.generations[kind.SealedUnder] = true // an entry of the inventory names only one generation
	}
	for part := range tableNamed(tableLegacy).inventoryParts(c.kept) {
		part.AddTo(c.inventory)
	}
	return c.inventory, c.neededMasterKeys(), nil
}

func (c *backupKeys) read(r io.Reader) error {
	in := &backupReader{r: bufio.NewReader(r)}
	if _, err := in.header(); err != nil {
		return err
	}

	collectors := map[uint8]func(record any){}
	for _, t := range tables {
		collectors[t.number] = t.keyCollector(c)
	}

	_, err := in.records(func(_ []byte, i item) error {
		t, err := tableNumbered(i.Table)
		if err != nil {
			return err
		}

		record := t.empty()
		if _, err := command.UnmarshalFirstTrusted(i.Record, record); err != nil {
			return fmt.Errorf("record of table %s: %w", t.name, err)
		}

		collectors[i.Table](record)
		return nil
	})
	return err
}

// keyCollector returns the function that adds a record of this kind to c.
func (k *recordKind[R]) keyCollector(c *backupKeys) func(record any) {
	m := k.material
	if m == nil {
		return func(any) {}
	}

	return func(record any) {
		switch r := record.(type) {
		case *keys.LegacyKey:
			c.legacy[r.Kind()]++
			return
		case *entity.MasterKey, *entity.ClusterSettings:
			insert(c.kept, k.name, record)
		}

		if m.inventory != nil {
			m.inventory(record.(*R), c.inventory)
		} else if m.keysUnder != nil {
			for _, generation := range k.generationsOf(record) {
				c.generations[generation] = true
			}
		}
	}
}

func (c *backupKeys) neededMasterKeys() (needed []*entity.MasterKey) {
	for _, entry := range c.inventory {
		c.generations[entry.Generation] = true
	}

	rest := &Backup{view: ViewInTxn(c.kept, 0)}
	for _, m := range rest.MasterKeys() {
		isNeeded := c.generations[m.Generation] || len(rest.KeysUnder(m.Generation)) > 0
		if m.Live() && isNeeded {
			needed = append(needed, m)
		}
	}
	return needed
}
