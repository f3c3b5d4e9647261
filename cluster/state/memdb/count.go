package memdb

import (
	"sort"
	"strings"
)

// Count returns the number of index keys that start with the arguments and continue with the given text. It finds both
// ends of that range by position, and visits none of the records between them.
func (t *Txn) Count(table, by, text string, args ...any) (int, error) {
	x, key, err := t.resolve(table, by, args)
	if err != nil {
		return 0, err
	}
	tree, prefix := t.trees[x.slot], string(key)+text
	keyAt := func(i int) string {
		key, _, _ := tree.GetAt(i)
		return key
	}
	start := sort.Search(tree.Len(), func(i int) bool { return keyAt(i) >= prefix })
	return sort.Search(tree.Len()-start, func(i int) bool { return !strings.HasPrefix(keyAt(start+i), prefix) }), nil
}
