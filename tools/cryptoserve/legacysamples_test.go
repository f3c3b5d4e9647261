package main

import (
	"testing"

	"cryptoserve/engine/format/upstream"
)

func TestDerivationsFitTheServer(t *testing.T) {
	for _, c := range []struct {
		version    string
		derivation upstream.Derivation
		sent       int
		rejected   bool
	}{
		{version: "2.0.0", derivation: upstream.WithTenant, sent: 1},
		{version: "2.0.0", derivation: upstream.WithoutTenant, sent: 1},
		{version: "1.6.0", derivation: upstream.WithTenant},
		{version: "1.6.0", derivation: upstream.WithoutTenant, sent: 1, rejected: true},
	} {
		found := &legacySurvey{derivations: map[string]upstream.Derivation{"key": c.derivation}}

		err := found.fitServer(c.version)
		if (err != nil) != c.rejected || len(found.derivations) != c.sent {
			t.Errorf("%+v: got %v and %v", c, found.derivations, err)
		}
	}
}
