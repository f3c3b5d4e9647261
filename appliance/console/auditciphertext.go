package console

import (
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/wire"
)

var ciphertextSearchAlert = alert{Level: "notice", Lines: []string{
	"Rewrapped copies of this value have other fingerprints. Follow each copy to see who read it.",
	"A search cannot prove that a value was not read. For that, see 'cryptoserve audit reads --help'.",
}}

// fingerprintPattern keeps a ciphertext that is pasted into the fingerprint field out of URLs, which browser histories
// and proxy logs keep. console.js adds a field for ciphertexts, and converts them in the browser.
const fingerprintPattern = `\s*[0-9A-Fa-f]{16}\s*`

// fingerprintLink links to the reads of a ciphertext that the filter otherwise selects.
func (f auditFilter) fingerprintLink(fingerprint string) cell {
	return cell{Text: fingerprint, Mono: true, URL: f.url("fingerprint", fingerprint)}
}

// copiesCell links to the other side of each rewrap of the filter's ciphertext in a record.
func (f auditFilter) copiesCell(r *wire.AuditRecord) (c cell) {
	searched := strings.ToLower(f.Get("fingerprint"))
	for _, sides := range slices.Concat([][]string{r.Fingerprints}, r.ItemFingerprints) {
		if side := slices.Index(sides, searched); side >= 0 && len(sides) == 2 {
			c.Items = append(c.Items, f.fingerprintLink(sides[1-side]))
		}
	}
	return c
}

// fingerprintCells links to all reads of each ciphertext.
func fingerprintCells(fingerprints []string) (cells []cell) {
	for _, fingerprint := range fingerprints {
		cells = append(cells, recordsOf("fingerprint", fingerprint).fingerprintLink(fingerprint))
	}
	return cells
}

func fingerprintFacts(r *wire.AuditRecord) []fact {
	switch cells := fingerprintCells(r.Fingerprints); len(cells) {
	case 1:
		return []fact{{"Ciphertext fingerprint", cells[0]}}
	case 2:
		return []fact{{"Old fingerprint", cells[0]}, {"New fingerprint", cells[1]}}
	default:
		return nil
	}
}

func itemFingerprintTable(r *wire.AuditRecord) *table {
	t := &table{Columns: []string{"Item", "Fingerprint"}}
	for i, fingerprints := range r.ItemFingerprints {
		if len(fingerprints) == 2 {
			t.Columns = []string{"Item", "Old fingerprint", "New fingerprint"}
		}
		if len(fingerprints) > 0 {
			t.Rows = append(t.Rows, append([]cell{text(strconv.Itoa(i + 1))}, fingerprintCells(fingerprints)...))
		}
	}
	return t
}
