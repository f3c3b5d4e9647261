package checkpoint

import (
	"fmt"
	"strings"
	"testing"
)

func TestCosignerIsReadBack(t *testing.T) {
	c := newCosigner(t, "witness.example/w1")
	again, err := ReadCosigner(c.Secret())
	if err != nil || again.Key() != c.Key() || again.Name() != "witness.example/w1" {
		t.Fatalf("read back as %v, %v", again, err)
	}
	secret := c.Secret()
	for i := range secret {
		changed := []byte(secret)
		changed[i] ^= 1
		if other, err := ReadCosigner(string(changed)); err == nil {
			t.Errorf("byte %d changed: read as %v", i, other)
		} else if strings.Contains(err.Error(), secret[len(secret)-20:]) {
			t.Error("the error shows the key")
		}
	}
	if shown := fmt.Sprintf("%v %+v %s", c, c, c); strings.Contains(shown, secret[len(secret)-20:]) {
		t.Error("a format verb shows the key")
	}
}

func TestCosignatureIsTakenFromTheAnswer(t *testing.T) {
	w, other := newCosigner(t, "witness.example/w1"), newCosigner(t, "witness.example/w2")
	_, head := grow(3)
	_, later := grow(4)
	s := newSigner(t, "node-1")
	signed, newer := sign(t, s, head), sign(t, s, later)
	line := func(c *Cosigner, signed []byte) string {
		l, err := c.Cosign(signed)
		if err != nil {
			t.Fatal(err)
		}
		return string(l)
	}
	good := line(w, signed)
	text, err := textOf(signed)
	if err != nil {
		t.Fatal(err)
	}
	tests := []struct{ name, response, want string }{
		{"alone", good, good},
		{"with that of another key", line(other, signed) + good, good},
		{"of another key", line(other, signed), ""},
		{"of another checkpoint", line(w, newer), ""},
		{"of more text", "more\n\n" + line(w, []byte(text+"\nmore\n\n")), ""},
		{"nothing", "", ""},
		{"a page", "<html>", ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := Cosignature(signed, []byte(tt.response), verifiers(t, w.Key())[0])
			if string(got) != tt.want || (err == nil) != (tt.want != "") {
				t.Errorf("%q, %v, want %q", got, err, tt.want)
			}
		})
	}
}
