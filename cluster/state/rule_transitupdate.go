package state

import (
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// updateImportedKey applies a command that has an Update: first its versions, if any, and then the settings.
func updateImportedKey(txn *memdb.Txn, ctx *entity.Context, c command.AddTransitVersions) command.Outcome {
	update := c.Update
	if update.Seen != ctx.Stamps.Last() {
		return rejection(fault.Conflict, "the context was changed in between: read it again")
	}

	if len(c.Versions) > 0 {
		c.Update = nil
		if out := addTransitVersions(txn, c); out.Refused != 0 {
			return out
		}
		ctx = first[entity.Context](txn, tableContexts, indexID, c.Tenant, c.Name)
	}

	kept := keptInService(txn, ctx)
	replace(txn, tableContexts, ctx, func(n *entity.Context) {
		t := editTransitKey(n)
		t.MinEncryption = update.MinEncryption
		t.Origin = update.Origin
	})
	releaseIfRetired(txn, kept)
	return accepted
}
