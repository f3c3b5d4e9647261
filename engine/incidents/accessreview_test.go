package incidents

import (
	"testing"

	"cryptoserve/engine/record/keys"
)

func TestEveryKeyPurposeHasPermissions(t *testing.T) {
	for p := keys.PurposeSign; p.String() != keys.PurposeUnknown.String(); p++ {
		if len(keyPermissions[p]) == 0 {
			t.Errorf("an access review would list no application for a key with the purpose %s", p)
		}
	}
}
