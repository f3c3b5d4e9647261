package checkpoint

import (
	"bytes"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/transparency-dev/formats/proof"

	"cryptoserve/engine/audit/treetest"
)

func TestProof(t *testing.T) {
	s := newSigner(t, "node-1")
	policy, err := ParsePolicy([]byte("log " + s.Keys()[1] + "\nquorum none\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, size := range []int64{1, 2, 7, 256, 300} {
		hashes, head := grow(size)
		signed := sign(t, s, head)
		for _, index := range []int64{0, size / 2, size - 1} {
			made, err := Prove(signed, index, hashes)
			if err != nil {
				t.Fatal(err)
			}
			made.Extra = bytes.Repeat([]byte("a line of a large batch"), 10_000)
			p, err := ParseProof(made.Marshal())
			if err != nil || !bytes.Equal(p.Marshal(), made.Marshal()) || !bytes.Equal(p.Extra, made.Extra) {
				t.Fatalf("record %d of %d is not read back as it was written: %v", index, size, err)
			}
			if c, err := p.Check(treetest.Leaf(index), policy); err != nil || c.Tree != head {
				t.Errorf("record %d of %d: %+v, %v", index, size, c, err)
			}
			if _, err := p.Check(treetest.Leaf(index+1), policy); err == nil || !strings.Contains(err.Error(), "not at index") {
				t.Errorf("record %d of %d passed for another: %v", index, size, err)
			}
			if p.Index++; size > 1 {
				if _, err := p.Check(treetest.Leaf(index), policy); err == nil {
					t.Errorf("record %d of %d was proved at the index after its own", index, size)
				}
			}
		}
		if _, err := Prove(signed, size, hashes); err == nil {
			t.Error("a record was proved that the log does not have")
		}
	}
}

// TestOthersReadOurProofs has the library of transparency.dev read a proof of ours, and us one of theirs.
func TestOthersReadOurProofs(t *testing.T) {
	hashes, head := grow(20)
	ours, err := Prove(sign(t, newSigner(t, "node-1"), head), 11, hashes)
	if err != nil {
		t.Fatal(err)
	}
	ours.Extra = []byte(`{"v":1}`)
	var theirs proof.TLogProof
	if err := theirs.Unmarshal(ours.Marshal()); err != nil {
		t.Fatal(err)
	}
	if theirs.Index != 11 || len(theirs.Hashes) != len(ours.Hashes) || !bytes.Equal(theirs.Checkpoint, ours.Checkpoint) {
		t.Errorf("they read %+v", theirs)
	}
	again, err := ParseProof(theirs.Marshal())
	if err != nil || !reflect.DeepEqual(again, ours) {
		t.Errorf("we read %+v, %v", again, err)
	}
}

func TestParseProofRefuses(t *testing.T) {
	hashes, head := grow(3)
	p, err := Prove(sign(t, newSigner(t, "node-1"), head), 1, hashes)
	if err != nil {
		t.Fatal(err)
	}
	file := string(p.Marshal())
	tests := []struct{ name, file, want string }{
		{"nothing", "", "malformed proof"},
		{"a checkpoint", string(p.Checkpoint), "malformed proof"},
		{"no index", strings.Replace(file, "index 1\n", "", 1), "no 'index' line"},
		{"zeros before the index", strings.Replace(file, "index 1\n", "index 01\n", 1), "leading zeros"},
		{"extra that is not base64", strings.Replace(file, "index 1\n", "extra ?\nindex 1\n", 1), "not valid base64"},
		{"hash cut off", strings.Replace(file, p.Hashes[0].String(), p.Hashes[0].String()[1:], 1), "proof hash 1"},
		{"no checkpoint", file[:strings.Index(file, "\n\n")+2], "malformed checkpoint"},
		{"too long", file + strings.Repeat("a", maxProofBytes), "exceeds the limit"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := ParseProof([]byte(tt.file)); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("error %v, want one with %q", err, tt.want)
			}
		})
	}
}

func FuzzParseProof(f *testing.F) {
	hashes, head := grow(3)
	p, err := Prove(sign(f, newSigner(f, "node-1"), head), 1, hashes)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(p.Marshal())
	p.Extra = []byte("x")
	f.Add(p.Marshal())
	f.Fuzz(func(t *testing.T, file []byte) {
		p, err := ParseProof(file)
		if err == nil && !bytes.Equal(p.Marshal(), file) {
			t.Errorf("%q was read and is written as %q", file, p.Marshal())
		}
	})
}

// TestFilesOfTheFirstVersion keeps what somebody has put away readable.
func TestFilesOfTheFirstVersion(t *testing.T) {
	file, err := os.ReadFile("testdata/first.policy")
	if err != nil {
		t.Fatal(err)
	}
	policy, err := ParsePolicy(file)
	if err != nil {
		t.Fatal(err)
	}
	if file, err = os.ReadFile("testdata/first.tlog-proof"); err != nil {
		t.Fatal(err)
	}
	p, err := ParseProof(file)
	if err != nil {
		t.Fatal(err)
	}
	if c, err := p.Check(treetest.Leaf(11), policy); err != nil || c.N != 20 || string(p.Extra) != "line 11" || !bytes.Equal(p.Marshal(), file) {
		t.Errorf("got %+v, %+v, %v, want size 20, extra data 'line 11' and an unchanged encoding", c, p, err)
	}
}
