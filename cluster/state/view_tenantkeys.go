package state

// HoldsKeysOf reports whether the backup holds a key or secret of a tenant under the given master key generation.
func (b *Backup) HoldsKeysOf(tenant string, generation uint32) (found bool) {
	of := b.view.Tenant(tenant)
	if of.Record() == nil {
		return false
	}

	note := func(string, ...any) { found = true }
	for _, t := range tables {
		t.reportKeysUnder(of, generation, false, note)
		t.reportKeysUnder(of, generation, true, note)
	}
	return found
}
