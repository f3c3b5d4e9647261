package pki

import (
	"crypto/ed25519"
	"errors"
	"io/fs"
	"os"
	"testing"

	"cryptoserve/appliance/internal/datadir"
)

func TestReplacedSoftwareKeyIsNotKept(t *testing.T) {
	i := Installer{Dir: datadir.Dir(t.TempDir())}
	for _, c := range []*Candidate{{key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}, {}} {
		if err := i.Install(c); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := os.Stat(i.Dir.Path(datadir.PreviousCertificateFile)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want no copy of the replaced key", err)
	}
}
