package interview

import (
	"slices"
	"testing"

	"cryptoserve/api/wire"
)

func TestDialedNameIsOffered(t *testing.T) {
	place := wire.SetupPlace{Address: "2001:db8::1", Names: []string{"192.0.2.1", "localhost"}}
	for dialed, want := range map[string][]string{
		"":          nil,
		"192.0.2.1": nil,
		"nat.test.": {"nat.test", "192.0.2.1", "localhost", "2001:db8::1"},
		"::1":       {"192.0.2.1", "localhost", "::1", "2001:db8::1"},
	} {
		in := New()
		for _, q := range OfferName(Settings(place), dialed) {
			q.Apply(&in, q.Default)
		}

		if got, _ := in.Config["names"].([]string); !slices.Equal(got, want) {
			t.Errorf("%q: got the names %q, want %q", dialed, got, want)
		}
	}

	if QuestionFor(Settings(wire.SetupPlace{}), Names) != nil {
		t.Error("a node that proposes no names must not ask for them")
	}
}
