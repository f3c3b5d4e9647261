package wire

// Excluded returns the keys that the new backup does not contain, or nil if the response lists none.
func (r BackupRun) Excluded() []ExcludedKey {
	if r.ExcludedKeys == nil {
		return nil
	}
	return *r.ExcludedKeys
}
