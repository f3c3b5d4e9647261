package evidence

import (
	"strings"

	"cryptoserve/api/cipherform"
	"cryptoserve/engine/audit"
)

// Ciphertexts holds the fingerprints of a table's ciphertexts, by row. The zero value is an empty table. It is not
// safe for concurrent use.
type Ciphertexts struct {
	ids    []string
	states []rowState
	rows   map[string]uint32 // see index

	ciphertexts int

	values   []tableValue // one for each fingerprint that a ciphertext may have
	origins  []origin
	byOrigin map[origin]uint32 // index in origins
}

type rowState uint8

const (
	rowHasValue rowState = 1 << iota
	rowUnparsable
	rowHasNull // a value may have been erased
)

type tableValue struct {
	fingerprint audit.Fingerprint
	row, origin uint32
}

// origin is what a ciphertext states about its key. Both names are empty if it has no header.
type origin struct {
	context, keyID string
	vault, hybrid  bool
}

// Add adds a ciphertext in any stored form to a row. A row can have any number of them. An empty value stands for NULL.
func (t *Ciphertexts) Add(id string, value []byte) {
	row := t.row(id)
	if len(value) == 0 {
		t.states[row] |= rowHasNull
		return
	}

	identity, err := cipherform.Fingerprint(value)
	if err != nil {
		t.states[row] |= rowUnparsable
		return
	}

	of := origin{context: identity.Context, keyID: identity.KeyID, vault: identity.VaultVersion > 0, hybrid: namesHybrid(identity)}
	index, known := t.byOrigin[of]
	if !known {
		if t.byOrigin == nil {
			t.byOrigin = map[origin]uint32{}
		}
		index = uint32(len(t.origins)) // #nosec G115 -- memory runs out first
		t.origins = append(t.origins, of)
		t.byOrigin[of] = index
	}

	t.states[row] |= rowHasValue
	t.ciphertexts++
	for fingerprint := range identity.Fingerprints() {
		t.values = append(t.values, tableValue{fingerprint, row, index})
	}
}

// Has reports whether the table has a row with the given ID.
func (t *Ciphertexts) Has(id string) bool {
	_, found := t.index()[id]
	return found
}

// Len returns the number of rows.
func (t *Ciphertexts) Len() int { return len(t.ids) }

// Values returns how many of the added values are ciphertexts.
func (t *Ciphertexts) Values() int { return t.ciphertexts }

// index returns the rows by ID. It takes a third of the table's memory, so FindReads drops it.
func (t *Ciphertexts) index() map[string]uint32 {
	if t.rows == nil {
		t.rows = make(map[string]uint32, len(t.ids))
		for row, id := range t.ids {
			t.rows[id] = uint32(row) // #nosec G115 -- see row
		}
	}
	return t.rows
}

// row returns the index of a row, which it adds if necessary.
func (t *Ciphertexts) row(id string) uint32 {
	if row, found := t.index()[id]; found {
		return row
	}

	id = strings.Clone(id)    // it may be part of a long line
	row := uint32(len(t.ids)) // #nosec G115 -- memory runs out first
	t.rows[id] = row
	t.ids = append(t.ids, id)
	t.states = append(t.states, 0)
	return row
}
