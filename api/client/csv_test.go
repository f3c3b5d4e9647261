package client

import "testing"

func TestPlainCellsNeedNoEscaping(t *testing.T) {
	for _, text := range []string{"2027-01-08T13:43:00Z", "AES-256-GCM", `name from "" to "ann@example.com"`} {
		if !isPlainCell(text) {
			t.Errorf("%q takes the slow path", text)
		}
	}

	for first := range rune(0x100) {
		for second := range rune(0x100) {
			pair := string([]rune{first, second})
			for _, text := range []string{pair, "a" + pair, pair + "=", "a" + pair + "="} {
				if isPlainCell(text) && escapeCell(text) != text {
					t.Fatalf("%q counts as plain, but must be %q", text, escapeCell(text))
				}
			}
		}
	}
}
