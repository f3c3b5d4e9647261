package enginetest

import (
	_ "embed" // for the ceremony
	"strings"
	"testing"

	"cryptoserve/engine/material/custodian"
	"cryptoserve/engine/record/entity"
)

// The result of one key ceremony, as written by custodian.Encode and Share.Digits.
var (
	//go:embed testdata/ceremony.pem
	ceremonyPEM []byte
	//go:embed testdata/shares.txt
	shareDigits string
)

// Ceremony returns a fixed key ceremony with two shares, both of which are required. It replaces custodian.New, which
// generates an RSA-4096 key.
func Ceremony(tb testing.TB) (*entity.Custodians, []custodian.Share) {
	tb.Helper()
	check := func(err error) {
		if err != nil {
			tb.Fatal(err)
		}
	}
	c, err := custodian.Decode(ceremonyPEM)
	check(err)
	var shares []custodian.Share
	var reader custodian.ShareReader
	for line := range strings.Lines(shareDigits) {
		done, err := reader.AddLine(line)
		check(err)
		if done {
			share, err := reader.Share()
			check(err)
			shares, reader = append(shares, *share), custodian.ShareReader{}
		}
	}
	return c, shares
}
