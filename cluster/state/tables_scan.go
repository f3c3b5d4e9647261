package state

import (
	"bytes"
	"fmt"
	"iter"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/entity"
)

// scan iterates in order over part of an index. Each index key consists of several strings. The "within" arguments fix
// the leading strings, such as the tenant ID, and "span" selects a range for the string that follows them. The scan
// seeks to the first match, so its cost does not depend on the preceding records.
func scan[R any](txn *memdb.Txn, table, index string, span entity.Span, within ...any) iter.Seq[*R] {
	if span == (entity.Span{}) && len(within) > 0 {
		return scanTenant[R](txn, table, index, within...)
	}

	return func(yield func(*R) bool) {
		keys := indexerOf[R](table, index)
		bound, _ := keys.FromArgs(within...) // cannot fail: all parts are strings
		bound = append(bound, span.Prefix...)

		from := within
		switch {
		case span.After != "" && span.After >= span.Prefix:
			from = append(from[:len(from):len(from)], span.After, "") // the smallest key after span.After
		case span.Prefix != "":
			from = append(from[:len(from):len(from)], span.Prefix)
		}

		found := lowerBound(txn, table, index, from...)
		for next := found.Next(); next != nil; next = found.Next() {
			_, key, _ := keys.FromObject(next)
			if !bytes.HasPrefix(key, bound) || !yield(next.(*R)) {
				return
			}
		}
	}
}

// lowerBound iterates from the index key with the given parts to the end of the index.
func lowerBound(txn *memdb.Txn, table, index string, parts ...any) *memdb.Iterator {
	found, err := txn.LowerBound(table, index, parts...)
	if err != nil {
		panic(fmt.Sprintf("cluster: seek in %s by %s: %v", table, index, err))
	}
	return found
}

// scanTenant is like scan for all of a tenant or store. It avoids building a key per record, which dominates the cost
// of a long list.
func scanTenant[R any](txn *memdb.Txn, table, index string, within ...any) iter.Seq[*R] {
	return func(yield func(*R) bool) {
		found, err := txn.Get(table, index+"_prefix", within...)
		if err != nil {
			panic(fmt.Sprintf("cluster: list %s by %s: %v", table, index, err))
		}

		for next := found.Next(); next != nil; next = found.Next() {
			if !yield(next.(*R)) {
				return
			}
		}
	}
}

// indexerOf returns the indexer of a table's index.
func indexerOf[R any](name, index string) indexer[R] {
	return tableNamed(name).indexes[index].Indexer.(indexer[R])
}

// countKeys returns the number of records that scan would yield for a prefix, without visiting them.
func countKeys(txn *memdb.Txn, table, index, prefix string, within ...any) int {
	n, err := txn.Count(table, index, prefix, within...)
	if err != nil {
		panic(fmt.Sprintf("cluster: count %s by %s: %v", table, index, err))
	}
	return n
}
