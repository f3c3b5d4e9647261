package offline

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"cryptoserve/appliance/internal/ceremony"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/enginetest"
	"cryptoserve/tools/dev/testenv"
)

// newPapers runs a key ceremony and returns its directory and the text of each share sheet.
func newPapers(t *testing.T, needed, shares int) (dir string, text []string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "ceremony")
	var out bytes.Buffer
	if err := NewCustodians(needed, shares, dir, &out); err != nil {
		t.Fatal(err)
	}
	for i := range shares {
		b, err := os.ReadFile(filepath.Join(dir, "share-"+string(rune('1'+i))+".txt"))
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, string(b))
		if _, digits, _ := strings.Cut(string(b), "\n\n"); strings.Contains(out.String(), strings.Fields(digits)[0]) {
			t.Error("a share was printed to the terminal")
		}
	}
	return dir, text
}

// TestShareEntryMistakes checks the handling of mistakes that custodians make when entering shares.
func TestShareEntryMistakes(t *testing.T) {
	testenv.Slow(t)
	testenv.Sequential(t)
	dir, text := newPapers(t, 3, 4)
	_, others := enginetest.Ceremony(t)
	c, err := ceremony.Read(filepath.Join(dir, ceremonyFile))
	if err != nil {
		t.Fatal(err)
	}
	at := strings.Index(text[1], "\n\n") + 2 // the digits
	line, _, _ := strings.Cut(text[1][at:], "\n")
	wrong := line[:8] + string('0'+(line[8]-'0'+1)%10) + line[9:]
	mistyped := text[1][:at] + wrong + "\n" + text[1][at:]
	for name, k := range map[string]struct {
		typed  []string
		says   []string
		enough bool
	}{
		"all right":                         {text[1:], nil, true},
		"a line mistyped, then typed well":  {[]string{text[0], mistyped, text[3]}, []string{"line 1, group 2 is mistyped", "type the line again"}, true},
		"one of another ceremony":           {[]string{text[0], others[0].Digits(), text[1], text[2]}, []string{"share 1 belongs to ceremony", "but ceremony " + c.ID}, true},
		"the same twice":                    {[]string{text[0], text[0], text[1], text[2]}, []string{"share 1 was already entered"}, true},
		"too few":                           {text[:2], []string{"2 distinct shares were entered, but ceremony " + c.ID + " requires 3"}, false},
		"too few, one twice":                {[]string{text[0], text[1], text[1]}, []string{"2 distinct shares", "share 2 was already entered"}, false},
		"one cut off":                       {[]string{text[0], text[1], text[2][:len(text[2])/2]}, []string{"2 distinct shares"}, false},
		"one truncated, then enough others": {[]string{text[0][:strings.Index(text[0], "\n\n")+66], text[1], text[2], text[3]}, []string{"8 of 20 groups"}, true},
		"none":                              {nil, []string{"0 distinct shares"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var said bytes.Buffer
			shares, err := ceremony.ReadShares(t.Context(), c, strings.NewReader(strings.Join(k.typed, "\n")), &said)
			if err != nil {
				said.WriteString(err.Error())
			}
			if (err == nil) != k.enough || k.enough && len(shares) != int(c.Needed) {
				t.Errorf("%d shares, %v", len(shares), err)
			}
			for _, text := range k.says {
				if !strings.Contains(said.String(), text) {
					t.Errorf("%q is not said:\n%s", text, &said)
				}
			}
		})
	}

	var said bytes.Buffer
	if err := CheckShare(t.Context(), filepath.Join(dir, ceremonyFile), strings.NewReader(text[1]), &said); err != nil || !strings.Contains(said.String(), "share 2 of ceremony "+c.ID) {
		t.Errorf("a good share: %v\n%s", err, &said)
	}
	for want, typed := range map[string]string{"belongs to ceremony": others[1].Digits(), "before a complete share": "", "is mistyped": wrong} {
		if err := CheckShare(t.Context(), filepath.Join(dir, ceremonyFile), strings.NewReader(typed), &said); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if err := NewCustodians(2, 2, dir, &said); err == nil {
		t.Error("a second ceremony wrote into the folder of the first one")
	}
}

func TestShareEntryStopsOnInterrupt(t *testing.T) {
	in, silent := io.Pipe()
	defer silent.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := CheckShare(ctx, "", in, io.Discard); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want %v", err, context.Canceled)
	}
}

func TestRejectNodeHost(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "config.yaml")
	for _, step := range []struct {
		path, content string
		rejected      bool
	}{
		{file, "version: 1\ndata_dir: " + dir + "\n", false},
		{filepath.Join(dir, datadir.IdentityFile), "damaged", true},
	} {
		if err := os.WriteFile(step.path, []byte(step.content), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := rejectNodeHost(file, io.Discard); (err != nil) != step.rejected {
			t.Errorf("after writing %s: %v", step.path, err)
		}
	}
}
