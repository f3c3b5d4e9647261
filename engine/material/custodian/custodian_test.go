package custodian

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cryptoserve/engine/record/entity"
	"cryptoserve/tools/dev/testenv"
)

type ceremony struct {
	*entity.Custodians
	shares []Share
}

var threeOfFive = sync.OnceValue(func() ceremony {
	c, list, err := New(3, 5, time.UnixMilli(1760000000000))
	if err != nil {
		panic(err)
	}
	return ceremony{c, list}
})

// otherCeremony returns the ceremony of enginetest.Ceremony without its shares, to avoid generating a second RSA-4096
// key. It reads the file, because enginetest imports this package.
func otherCeremony(t *testing.T) *entity.Custodians {
	t.Helper()
	text, err := os.ReadFile("../../enginetest/testdata/ceremony.pem")
	if err != nil {
		t.Fatal(err)
	}
	c, err := Decode(text)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// enterShare types the digits of a share.
func enterShare(t *testing.T, digits string) (*Share, error) {
	t.Helper()
	var e ShareReader
	for line := range strings.Lines(digits) {
		if _, err := e.AddLine(line); err != nil {
			return nil, err
		}
	}
	return e.Share()
}

// TestEnoughSharesOpenTheKey types shares as they were printed.
func TestEnoughSharesOpenTheKey(t *testing.T) {
	testenv.Slow(t)
	testenv.HeavyUnderRace(t)
	c := threeOfFive()
	text, err := Encode(c.Custodians)
	if err != nil {
		t.Fatal(err)
	}
	public, err := Decode(text)
	if err != nil {
		t.Fatal(err)
	}
	var first *rsa.PrivateKey
	for _, which := range [][]int{{0, 1, 2}, {4, 2, 0}, {3, 1, 4, 0, 2}, {1, 1, 3, 4}} {
		var shares []Share
		for _, i := range which {
			s, err := enterShare(t, c.shares[i].Digits())
			if err != nil {
				t.Fatal(err)
			}
			shares = append(shares, *s)
		}
		key, err := Open(public, shares)
		if err != nil {
			t.Fatalf("%v: %v", which, err)
		}
		if der, err := x509.MarshalPKIXPublicKey(&key.PublicKey); err != nil || !bytes.Equal(der, c.PublicKey) || first != nil && !first.Equal(key) {
			t.Errorf("%v: another key, %v", which, err)
		}
		first = key
	}
}

func TestStoredSharesOpenTheirKey(t *testing.T) {
	text, err := os.ReadFile("../../enginetest/testdata/shares.txt")
	if err != nil {
		t.Fatal(err)
	}
	lines := slices.Collect(strings.Lines(string(text)))
	var shares []Share
	for digits := range slices.Chunk(lines, len(lines)/2) {
		share, err := enterShare(t, strings.Join(digits, ""))
		if err != nil {
			t.Fatal(err)
		}
		shares = append(shares, *share)
	}
	if _, err := Open(otherCeremony(t), shares[:1]); err == nil {
		t.Error("one of two required shares opened the key")
	}
	if _, err := Open(otherCeremony(t), shares); err != nil {
		t.Errorf("both shares did not open the key: %v", err)
	}
}

func TestSharesThatDoNotOpenTheKey(t *testing.T) {
	testenv.Slow(t)
	c, other := threeOfFive(), otherCeremony(t)
	foreign := Share{Ceremony: other.ID, Number: 1, Needed: int(other.Needed)}
	changed := c.shares[2]
	changed.value[0] ^= 1
	renumbered := c.shares[2]
	renumbered.Number = 4
	for want, shares := range map[string][]Share{
		"got 2, but ceremony " + c.ID + " requires 3": c.shares[:2],
		"distinct shares: got 2":                      {c.shares[0], c.shares[1], c.shares[0]},
		"share 1 belongs to ceremony " + other.ID + ", but ceremony " + c.ID + " (created 2025-10-09)": {c.shares[0], c.shares[1], foreign},
		"share 3 failed verification": {c.shares[0], c.shares[1], changed},
		"share 4 failed verification": {c.shares[0], c.shares[1], renumbered},
		"distinct shares: got 0":      nil,
	} {
		if key, err := Open(c.Custodians, shares); key != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for _, numbers := range [][2]int{{1, 1}, {1, 3}, {3, 2}, {2, MaxShares + 1}, {0, 0}, {-1, 4}} {
		if _, _, err := New(numbers[0], numbers[1], time.Now()); err == nil {
			t.Errorf("%d of %d shares were made", numbers[0], numbers[1])
		}
	}
}

// TestMistypedGroupsAreNamed tries each common transcription error at every position.
func TestMistypedGroupsAreNamed(t *testing.T) {
	testenv.Slow(t)
	digits := threeOfFive().shares[1].Digits()
	words := strings.Fields(digits)
	refused := func(position int, words []string) {
		t.Helper()
		_, err := enterShare(t, strings.Join(words, " "))
		where := fmt.Sprintf("line %d, group %d ", (position-1)/lineGroups+1, (position-1)%lineGroups+1)
		if err == nil || !strings.Contains(err.Error(), where) || strings.Contains(err.Error(), words[position-1]) {
			t.Errorf("%s for %s: %v", words[position-1], strings.Fields(digits)[position-1], err)
		}
	}
	with := func(i int, word string) []string {
		list := slices.Clone(words)
		list[i] = word
		return list
	}
	for i, word := range words {
		for at := range word {
			for digit := range 10 {
				if wrong := fmt.Sprint(word[:at], digit, word[at+1:]); wrong != word {
					refused(i+1, with(i, wrong))
				}
			}
			if at > 0 && word[at] != word[at-1] {
				refused(i+1, with(i, word[:at-1]+word[at:at+1]+word[at-1:at]+word[at+1:]))
			}
		}
		refused(i+1, with(i, word[1:]))
		refused(i+1, with(i, word+"0"))
		if i > 0 {
			swapped := with(i, words[i-1])
			swapped[i-1] = word
			refused(i, swapped)
		}
	}
	var e ShareReader
	if done, err := e.AddLine("share 2 of 5"); done || err != nil || e.Started() {
		t.Errorf("a heading: %v, %v", done, err)
	}
	lines := strings.SplitAfter(digits, "\n")
	if _, err := e.AddLine(lines[0]); err != nil || !e.Started() {
		t.Fatalf("first line: got error %v and Started = %v, want nil and true", err, e.Started())
	}
	if _, err := e.AddLine(lines[2]); err == nil { // a line was left out
		t.Error("the third line was taken for the second")
	}
	if _, err := e.Share(); err == nil || !strings.Contains(err.Error(), "4 of 20") {
		t.Errorf("a share of one line: %v", err)
	}
	if _, err := enterShare(t, digits+" 1234567"); err == nil {
		t.Error("one group more was taken")
	}
}

func TestDescriptionOfACeremonyIsChecked(t *testing.T) {
	testenv.Slow(t)
	text, err := Encode(threeOfFive().Custodians)
	if err != nil {
		t.Fatal(err)
	}
	other := *otherCeremony(t)
	other.ID = threeOfFive().ID
	foreign, err := Encode(&other)
	if err != nil {
		t.Fatal(err)
	}
	for name, wrong := range map[string][]byte{
		"empty": nil, "cut": text[:len(text)/2], "another kind": bytes.ReplaceAll(text, []byte("CUSTODIANS"), []byte("CERTIFICATE")), "another key": foreign,
	} {
		if _, err := Decode(wrong); err == nil {
			t.Errorf("%s: it was read", name)
		}
	}
}

func FuzzEntry(f *testing.F) {
	f.Add(strings.Repeat("1234567 ", 20))
	s := Share{Ceremony: "01020304", Number: 2, Needed: 3, value: [32]byte{5, 6}}
	f.Add("share 2\n" + s.Digits())
	f.Fuzz(func(t *testing.T, text string) {
		s, err := enterShare(t, text)
		if err != nil {
			return
		}
		if again, err := enterShare(t, s.Digits()); err != nil || *again != *s {
			t.Errorf("%+v became %+v, %v", s, again, err)
		}
	})
}
