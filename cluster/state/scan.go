package state

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/hashicorp/go-memdb"

	"cryptoserve/engine/record/directory"
)

// scan iterates over the records whose keys in an index begin with the parts within, as far as the part that follows lies in the
// span, in order of that part. It seeks the first of them, so what it costs does not depend on what comes before.
func scan[R any](txn *memdb.Txn, table, index string, span directory.Span, within ...any) iter.Seq[*R] {
	if span == (directory.Span{}) && len(within) == 1 {
		return scanTenant[R](txn, table, index, within[0])
	}
	return func(yield func(*R) bool) {
		keys := indexerOf[R](table, index)
		bound, _ := keys.FromArgs(within...) // strings, all of them
		bound = append(bound, span.Prefix...)
		from := within
		switch {
		case span.After != "" && span.After >= span.Prefix:
			from = append(from[:len(from):len(from)], span.After, "") // the least key behind that of After
		case span.Prefix != "":
			from = append(from[:len(from):len(from)], span.Prefix)
		}
		found, err := txn.LowerBound(table, index, from...)
		if err != nil {
			panic(fmt.Sprintf("cluster: seek in %s by %s: %v", table, index, err))
		}
		for next := found.Next(); next != nil; next = found.Next() {
			_, key, _ := keys.FromObject(next)
			if !bytes.HasPrefix(key, bound) || !yield(next.(*R)) {
				return
			}
		}
	}
}

// scanTenant is scan of everything of one tenant. It makes no key to see where that ends, which takes most of the time of a long list.
func scanTenant[R any](txn *memdb.Txn, table, index string, tenant any) iter.Seq[*R] {
	return func(yield func(*R) bool) {
		found, err := txn.Get(table, index+"_prefix", tenant)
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

// indexerOf returns what makes the keys of an index.
func indexerOf[R any](name, index string) indexer[R] {
	return tableNamed(name).indexes[index].Indexer.(indexer[R])
}
