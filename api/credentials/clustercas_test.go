package credentials

import (
	"errors"
	"io"
	"testing"
)

func TestWithClusterCAs(t *testing.T) {
	ca := someCertificate(t)
	for name, c := range map[string]struct {
		trusted, reported, want string
		err                     error
	}{
		"new CA":         {trusted: "proxy", reported: "text\n" + ca, want: ca + "proxy"},
		"known CA":       {trusted: ca, reported: ca, want: ca},
		"none reported":  {trusted: ca, want: ca},
		"system roots":   {reported: ca},
		"failed request": {trusted: ca, want: ca, err: io.EOF},
	} {
		got, err := WithClusterCAs([]byte(c.trusted), func() (string, error) { return c.reported, c.err })
		if got != c.want || !errors.Is(err, c.err) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
