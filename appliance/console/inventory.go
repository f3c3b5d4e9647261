package console

import (
	"cmp"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/record/keys"
)

func inventoryPage(v *request) (*page, error) {
	t := &table{
		Columns: []string{"Kind", "Name", "Version", "State", "Use", "Algorithm", "Protection", "FIPS-approved", "Quantum-safe", "Last use"},
		Empty:   "There are no keys.",
	}
	err := fillTable(v, t, v.api.AllInventory, func(k *wire.InventoryKey) []cell {
		version, used := text(""), text(strings.ReplaceAll(k.Usage, "-", " "))
		if k.Version > 0 {
			version = countCell(k.Version)
		}
		if k.LastUsedAt != "" {
			used = timeCell(k.LastUsedAt)
		}
		name := text(k.Name)
		if k.Kind == "context" && v.can(rbac.ListContexts) {
			name.URL = contextURL(k.Name)
		} else if k.Kind == "key" && v.can(rbac.ReadKey) {
			name.URL = keyURL(k.Name)
		}
		if k.Usability != nil && v.can(rbac.ListVersions) {
			version.URL = versionURL(k.ID)
		}
		if k.Count > 0 {
			name.Note = countCell(k.Count).Text + " in this group"
		}
		return []cell{
			text(k.Kind), name, version, lifecycleCell(inventoryState(k), k.Usability), usabilityCell(k.Usability),
			text(cmp.Or(k.Algorithm, "per ciphertext")), text(k.Protection),
			text(k.ApprovedAlgorithm), text(k.QuantumSafe), used,
		}
	})
	if err != nil {
		return nil, err
	}
	return &page{Title: "Cryptographic inventory", Sections: []section{{Table: t}}}, nil
}

// inventoryState returns the state to show. The API reports a disabled key as suspended, because SP 800-57 and the CBOM
// have no such state, but nobody has suspended its version.
func inventoryState(k *wire.InventoryKey) string {
	if k.State != keys.Suspended.String() || k.Usability == nil {
		return k.State
	}

	if cause := keys.Obstacle(k.Usability.Cause); cause == keys.ByDisabledContext || cause == keys.ByDisabledKey {
		return "disabled"
	}
	return k.State
}
