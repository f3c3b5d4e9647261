package state

import (
	"crypto/sha256"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func custodiansOf(txn *memdb.Txn) *entity.Custodians {
	return first[entity.Custodians](txn, tableCustodians, indexID, "")
}

func setCustodians(txn *memdb.Txn, c command.SetCustodians) command.Outcome {
	var before string
	if now := custodiansOf(txn); now != nil {
		before = now.ID
	}
	if before != c.Replaces {
		return rejection(fault.Conflict, "the custodians were changed in between")
	}

	if c.Custodians.Validate() != nil || len(c.Custodians.Keys) == 0 {
		return rejection(fault.Malformed, "the description of the ceremony is not whole")
	}
	for i := range c.Custodians.Keys {
		k := &c.Custodians.Keys[i]
		if !validGenerationTransfer(txn, &k.Transfer) || len(k.Proof) > sha256.Size {
			return rejection(fault.Malformed, "the keys for the custodians are not whole")
		}
	}

	put(txn, tableCustodians, &c.Custodians)
	return accepted
}
