package backupfile

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

func TestManifestAcceptsEveryBuildVersion(t *testing.T) {
	for _, version := range []string{
		"0~20261223162445.0a1b2c3", "0~20261223162445.0a1b2c3.dirty", "1.4.0~rc1", "1.4.0~rc1+12.g0a1b2c3", "1:1.4.0-1",
		"v1.4.0-rc1-12-g0a1b2c3-dirty", "release/1.4", "1.4.0^post1", "_local", "development",
		"1.3.0-dev", "1.3.0-dev.20270102030405.g0a1b2c3-dirty", "1.3.0~dev.20270102030405.g0a1b2c3+0.dirty",
	} {
		m := testManifest()
		m.Program = version
		file, _ := mustWrite(t, m, content(10))
		if got, _, err := readAll(bytes.NewReader(file), testKey(7)); err != nil || got.Program != version {
			t.Errorf("%s: read back %q: %v", version, got.Program, err)
		}
		file[len(magic)] = '2'
		if _, err := ReadManifest(bytes.NewReader(file)); !errors.Is(err, ErrNewer) || !strings.Contains(err.Error(), version) {
			t.Errorf("%s: the error for a newer format does not name the version: %v", version, err)
		}
	}
}

func TestManifestRejectsControlCharactersInVersion(t *testing.T) {
	for _, version := range []string{"", "1.0\n", "1.0\x1b[2J", strings.Repeat("1", 129)} {
		m := testManifest()
		m.Program = version
		if m.Format, m.KeyCheck = Format, m.MasterKCV; m.validate() == nil {
			t.Errorf("%q was accepted", version)
		}
	}
}
