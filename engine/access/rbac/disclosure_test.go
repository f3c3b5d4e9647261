package rbac

import (
	"strings"
	"testing"

	"cryptoserve/engine/record/keys"
)

// An unclassified action that releases plaintext would let evidence prove that a value was not read, although it was.
func TestEveryKeyUseHasADisclosure(t *testing.T) {
	for _, a := range All() {
		family, _, _ := strings.Cut(string(a), ".")
		usesKey := family == "crypto" || family == "transit" || family == "kmip" || ClassOf(a) != keys.ClassUnknown

		if _, classified := disclosures[a]; usesKey && !classified {
			t.Errorf("%s has no row in disclosures", a)
		}
		if base := a.Base(); base != "" && base.Disclosure() != a.Disclosure() {
			t.Errorf("%s and %s disclose different things", a, base)
		}
		if a.MessageKeyActions() != nil && a.Disclosure() != DisclosesKey {
			t.Errorf("%s issues a message key, but does not disclose a key", a)
		}
	}
}
