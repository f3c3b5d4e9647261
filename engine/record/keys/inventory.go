package keys

import "strconv"

// Inventory lists the key material in a replicated state by name. It holds no secrets.
type Inventory map[string]InventoryEntry

// InventoryEntry is one key, or a group of imported keys.
type InventoryEntry struct {
	Count      int
	Generation uint32 // master key generation that it needs; 0 and 1 both mean the first
}

// MasterKeyName is the name of a master key generation in an Inventory.
func MasterKeyName(generation uint32) string {
	return "master/" + strconv.FormatUint(uint64(generation), 10)
}

// MissingFrom counts the current keys that a restore of the backup could not bring back. A key is missing if the backup
// lacks it, or holds it under a master key that has since been retired.
func (current Inventory) MissingFrom(backup Inventory) (missing int) {
	for name, want := range current {
		have := backup[name]
		if have.Generation > 1 && have.Generation != want.Generation && current[MasterKeyName(have.Generation)].Count == 0 {
			have.Count = 0
		}
		missing += max(0, want.Count-have.Count)
	}
	return missing
}
