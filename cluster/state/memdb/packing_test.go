package memdb

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func rowPacking(forced bool) *Packing {
	return &Packing{
		Encode: func(record any) []byte {
			r := record.(*row)
			return []byte(strings.Join([]string{r.group, r.id, r.name, r.tag}, ","))
		},
		Decode: func(encoded []byte) any {
			parts := strings.Split(string(encoded), ",")
			return &row{parts[0], parts[1], parts[2], parts[3]}
		},
		Pinned: func(record any) bool { return record.(*row).name == "7" },
		Forced: forced,
	}
}

func numberedRow(n int) *row {
	return &row{group: "g", id: fmt.Sprintf("%06d", n), name: fmt.Sprint(n)}
}

const largeTable = 2 * maxOpenPages * maxPageEntries

// largeDB returns a packed table, and counts the records that are encoded or decoded afterward.
func largeDB(conversions *int) *MemDB {
	packing := rowPacking(false)
	counted := *packing
	counted.Encode = func(record any) []byte { *conversions++; return packing.Encode(record) }
	counted.Decode = func(encoded []byte) any { *conversions++; return packing.Decode(encoded) }

	db := must(New(Schema{"t": {"id": {Unique: true, Indexer: byID, Packing: &counted}}}))
	txn := db.Txn(true)
	for n := range largeTable {
		must(0, txn.Insert("t", numberedRow(n)))
	}
	txn.Commit()

	*conversions = 0
	return db
}

func TestKeysAndEncodingsOfPackedPagesNeedNoConversion(t *testing.T) {
	var conversions int
	txn := largeDB(&conversions).Txn(false)
	keys, encodings := must(txn.Get("t", "id")), must(txn.Get("t", "id"))

	for n := range largeTable / 2 {
		wantKey := string(must(byID.FromArgs("g", numberedRow(n).id)))
		wantEncoding := string(rowPacking(false).Encode(numberedRow(n)))
		if key, encoding := keys.NextKey(), string(encodings.NextEncoded()); key != wantKey || encoding != wantEncoding {
			t.Fatalf("got %q and %q, want %q and %q", key, encoding, wantKey, wantEncoding)
		}
	}

	if conversions != 1 {
		t.Errorf("got %d conversions, want only that of the pinned record", conversions)
	}
}

func TestOnlyPinnedRecordsKeepTheirPointers(t *testing.T) {
	txn := largeDB(new(int)).Txn(false)
	read := func(n int) any { return must(txn.First("t", "id", "g", numberedRow(n).id)) }

	pinned, packed := read(7), read(8)
	runtime.GC()
	runtime.GC() // the first one may have been running already

	if read(7) != pinned || read(8) == packed {
		t.Error("want the same pinned record after a garbage collection, and a new copy of its neighbor")
	}
}

func TestWritesReplaceOnlyTheirPages(t *testing.T) {
	db := largeDB(new(int))
	known := map[uint64]bool{}
	newPages := func() (pages, records int) {
		for id, contents := range db.Txn(false).Pages("t") {
			if !known[id] {
				known[id] = true
				pages++
			}
			for range contents {
				records++
			}
		}
		return pages, records
	}
	newPages()

	// These deletions open enough pages to be packed again.
	const deletions = maxOpenPages + 10
	for n := range deletions {
		txn := db.Txn(true)
		must(0, txn.Delete("t", numberedRow(n*maxPageEntries)))
		txn.Commit()
	}

	if pages, records := newPages(); pages != deletions || records != largeTable-deletions {
		t.Errorf("got %d new pages and %d records, want %d and %d", pages, records, deletions, largeTable-deletions)
	}
}

func TestAnEmptiedTableCanBeFilledAgain(t *testing.T) {
	txn := largeDB(new(int)).Txn(true)
	for n := range largeTable {
		must(0, txn.Delete("t", numberedRow(n)))
	}
	if pages := txn.trees[0].pages.Len(); pages != 1 || txn.Size() != 0 {
		t.Errorf("got %d pages and %d records, want one empty page", pages, txn.Size())
	}

	must(0, txn.Insert("t", numberedRow(largeTable)))
	if rows := drain(must(txn.ReverseLowerBound("t", "id", "z"))); len(rows) != 1 {
		t.Errorf("got %v, want the new row", rows)
	}
}
