package sdk

import "testing"

func TestSameCA(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"", ""}:                       true,
		{"first", ""}:                  false,
		{"first", "renewed first"}:     true,
		{"first proxy", "other proxy"}: false,
	} {
		if sameCA(pair[0], pair[1]) != want || sameCA(pair[1], pair[0]) != want {
			t.Errorf("%q: want %v in both directions", pair, want)
		}
	}
}
