package memdb

// Count returns the number of index keys that start with the arguments and continue with the given text. It visits none
// of the records.
func (t *Txn) Count(table, by, text string, args ...any) (int, error) {
	x, key, err := t.resolve(table, by, args)
	if err != nil {
		return 0, err
	}
	return t.trees[x.slot].countPrefix(string(key) + text), nil
}
