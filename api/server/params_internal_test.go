package server

import (
	"math"
	"math/big"
	"regexp"
	"strings"
	"testing"

	"cryptoserve/engine/fault"
)

// FuzzRange checks that a Range header is either rejected or parsed to exactly the bytes it specifies.
func FuzzRange(f *testing.F) {
	for _, seed := range []string{
		"bytes=0-", "bytes=0-0", "Bytes=1-2", "bytes=2-1", "bytes=-1", "bytes=", "bytes", "=", "-", "", "bytes=1-2,3-4", "bytes=+1-",
		"bytes=9223372036854775806-9223372036854775807", "bytes=99999999999999999999-99999999999999999999", "bytes=\u0661-",
		"0=", "items=1-2", " bytes=1-2",
	} {
		f.Add(seed)
	}
	form := regexp.MustCompile(`^(?i:bytes)=([0-9]+)-([0-9]*)$`)
	f.Fuzz(func(t *testing.T, value string) {
		part, err := parseRange([]string{value})
		unit, _, hasUnit := strings.Cut(value, "=")
		if unit = strings.TrimSpace(unit); hasUnit && unit != "" && !strings.EqualFold(unit, "bytes") {
			if part != nil || err != nil { // RFC 9110 section 14.2
				t.Fatalf("the unknown unit of %q is not ignored: %+v, %v", value, part, err)
			}
			return
		}
		m := form.FindStringSubmatch(value)
		if m == nil || (m[2] != "" && number(m[2]).Cmp(number(m[1])) < 0 && number(m[1]).IsInt64()) {
			if err == nil || fault.Of(err) != fault.Malformed {
				t.Fatalf("%q: got %+v, %v, want fault.Malformed", value, part, err)
			}
			return
		}
		if err != nil && number(m[1]).IsInt64() {
			t.Fatalf("%q: got %v, want no error", value, err)
		}
		if err != nil {
			return // beyond any plaintext
		}
		if part.From < 0 || part.To <= part.From {
			t.Fatalf("%q became %+v", value, part)
		}
		if first := number(m[1]); part.From < math.MaxInt64-1 && first.Cmp(big.NewInt(part.From)) != 0 {
			t.Fatalf("%q begins at %d", value, part.From)
		}
		if part.To < math.MaxInt64 && (m[2] == "" || number(m[2]).Cmp(big.NewInt(part.To-1)) != 0) {
			t.Fatalf("%q ends before %d", value, part.To)
		}
	})
}

func number(digits string) *big.Int {
	n, _ := new(big.Int).SetString(digits, 10)
	return n
}
