package grantspec

import (
	"reflect"
	"testing"

	"cryptoserve/api/wire"
)

func TestRegrantKeepsUnnamedLimits(t *testing.T) {
	t.Parallel()
	budget := &wire.GrantBudget{Records: 1, Bytes: 2, Seconds: 3}
	stored := Spec{Name: "a*", Encrypt: true, Decrypt: true, Manage: true, MaxKeys: 5, Budget: budget}

	for name, c := range map[string]struct {
		given, want Spec
		named       Limits
	}{
		"no limit named": {
			given: Spec{Decrypt: true, Manage: true, MaxKeys: DefaultMaxKeys},
			want:  Spec{Decrypt: true, Manage: true, MaxKeys: 5, Budget: budget},
		},
		"manage revoked": {given: Spec{Decrypt: true}, want: Spec{Decrypt: true, Budget: budget}},
		"key limit named": {
			given: Spec{Manage: true, MaxKeys: 9}, named: Limits{MaxKeys: true},
			want: Spec{Manage: true, MaxKeys: 9, Budget: budget},
		},
		"records named": {
			given: Spec{Decrypt: true, Budget: &wire.GrantBudget{Records: 7, Seconds: 8}}, named: Limits{Records: true},
			want: Spec{Decrypt: true, Budget: &wire.GrantBudget{Records: 7, Bytes: 2, Seconds: 8}},
		},
		"budget removed": {given: Spec{Decrypt: true}, named: Limits{Records: true, Bytes: true}, want: Spec{Decrypt: true}},
	} {
		c.given.Name = stored.Name
		c.want.Name = stored.Name
		if got := Regrant([]Spec{stored}, c.given, c.named); !reflect.DeepEqual(got, []Spec{c.want}) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
