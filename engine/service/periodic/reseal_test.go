package periodic

import (
	"iter"
	"testing"

	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// importedKeysView has one key version and 1,000 imported keys under master key 1, and counts the imported keys read.
type importedKeysView struct {
	usecase.View
	read int
}

type importedKeysTenant struct{ usecase.TenantView }

func (importedKeysTenant) LegacyCounts() []*keys.LegacyCount {
	return []*keys.LegacyCount{{Keys: 5}, {SealedUnder: 1, Keys: 1000}, {SealedUnder: 2, Keys: 7}}
}

func (*importedKeysView) Tenant(string) usecase.TenantView { return importedKeysTenant{} }

func (*importedKeysView) MasterKeys() []*entity.MasterKey { return nil }

func (v *importedKeysView) SealedKeys(string, func(uint32) bool) iter.Seq2[any, command.ResealedKey] {
	return func(yield func(any, command.ResealedKey) bool) {
		for more := yield(nil, command.ResealedKey{Of: command.InVersion}); more && v.read < 1000; v.read++ {
			more = yield(nil, command.ResealedKey{Of: command.InLegacyKey})
		}
	}
}

func TestResealBacklogUsesImportedKeyCounts(t *testing.T) {
	t.Parallel()
	view := &importedKeysView{}
	if n := countKeysToReseal(view, "tenant", 2); n != 1001 || view.read > 1 {
		t.Errorf("counted %d keys and read %d imported keys, want 1001 and at most 1", n, view.read)
	}
}
