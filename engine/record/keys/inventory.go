package keys

import "crypto/sha256"

// Inventory lists the key material in a replicated state. It holds no secrets. It stores a hash of each name, so that
// it is small and has no pointers.
type Inventory map[inventoryName]InventoryEntry

type inventoryName [16]byte

func inventoryNameOf(name string) inventoryName {
	sum := sha256.Sum256([]byte(name))
	return inventoryName(sum[:])
}

// InventoryEntry is one key, or a group of imported keys.
type InventoryEntry struct {
	Count      int
	Generation uint32 // master key generation that it needs; 0 and 1 both mean the first
}

// InventoryPart is some of a state's Inventory. No name is in two parts.
type InventoryPart struct {
	// ID is equal for two parts only if they have the same entries, unless it is 0. It is local to this process.
	ID    uint64
	AddTo func(Inventory)
}

// Add adds keys under a name, and sets the generation that they need.
func (inventory Inventory) Add(name string, count int, generation uint32) {
	key := inventoryNameOf(name)
	inventory[key] = InventoryEntry{Count: inventory[key].Count + count, Generation: generation}
}

// Has reports whether the inventory has a key with the given name. That of a key version is its ID.
func (inventory Inventory) Has(name string) bool { return inventory[inventoryNameOf(name)].Count > 0 }

// MissingFrom counts the inventory's keys that a restore of the backup could not bring back. A key is missing if the
// backup lacks it, or holds it under a master key generation that is no longer live.
func (inventory Inventory) MissingFrom(backup Inventory, live map[uint32]bool) (missing int) {
	for name, want := range inventory {
		have := backup[name]

		moved := have.Generation > 1 && have.Generation != want.Generation
		if moved && !live[have.Generation] {
			have.Count = 0
		}
		missing += max(0, want.Count-have.Count)
	}
	return missing
}
