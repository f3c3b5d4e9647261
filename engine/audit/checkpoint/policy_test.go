package checkpoint

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"
)

func TestClusterPolicy(t *testing.T) {
	var nodes []Node
	var logs []*Signer
	var watchers []*Cosigner
	for _, name := range []string{"node-1", "node-2", "node-3"} {
		s, c := newSigner(t, name), newCosigner(t, Origin("bank", name))
		logs, watchers = append(logs, s), append(watchers, c)
		nodes = append(nodes, Node{Log: s.Keys(), Witness: c.Key()})
	}
	outsider := newCosigner(t, "witness.example/w1")
	outside := []ExternalWitness{{Key: outsider.Key(), URL: "https://witness.example/"}}
	_, head := grow(7)
	signed := sign(t, logs[0], head)
	tests := []struct {
		name    string
		nodes   []Node
		outside []ExternalWitness
		by      []*Cosigner
		want    string // empty: it satisfies
	}{
		{"nobody", nodes, nil, nil, `"nodes" has 0 of 2`},
		{"itself alone", nodes, nil, watchers[:1], `"nodes" has 1 of 2 required cosignatures ("node-2" did not cosign, "node-3" did not cosign)`},
		{"itself and another", nodes, nil, watchers[:2], ""},
		{"the two others", nodes, nil, watchers[1:], ""},
		{"no outsider", nodes, outside, watchers, `"outside" has 0 of 1`},
		{"all", nodes, outside, append([]*Cosigner{outsider}, watchers...), ""},
		{"one node", nodes[:1], nil, nil, ""},
		{"one node without its outsider", nodes[:1], outside, watchers, `"outside" has 0`},
		{"one node with its outsider", nodes[:1], outside, []*Cosigner{outsider}, ""},
		{"a log that is not of the cluster", nodes[1:], nil, watchers, "any known key"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			file, err := ClusterPolicy(tt.nodes, tt.outside)
			if err != nil {
				t.Fatal(err)
			}
			policy, err := ParsePolicy(file)
			if err != nil {
				t.Fatalf("%v in\n%s", err, file)
			}
			c, err := policy.Check(cosign(t, signed, tt.by...))
			if tt.want == "" && (err != nil || c.Tree != head) {
				t.Errorf("%+v, %v with\n%s", c, err, file)
			}
			if tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("error %v, want one with %q", err, tt.want)
			}
		})
	}
}

// TestCosignatureOfAnotherCheckpoint puts a good cosignature under a checkpoint that the witness has not seen.
func TestCosignatureOfAnotherCheckpoint(t *testing.T) {
	s, w := newSigner(t, "node-1"), newCosigner(t, "witness.example/w1")
	_, head := grow(7)
	_, later := grow(8)
	file, err := ClusterPolicy([]Node{{Log: s.Keys()}}, []ExternalWitness{{Key: w.Key()}})
	if err != nil {
		t.Fatal(err)
	}
	policy, err := ParsePolicy(file)
	if err != nil {
		t.Fatal(err)
	}
	line, err := w.Cosign(sign(t, s, head))
	if err != nil {
		t.Fatal(err)
	}
	c, err := policy.Check(append(sign(t, s, later), line...))
	if _, ok := errors.AsType[*note.InvalidSignatureError](err); !ok {
		t.Errorf("got %+v, %v, want an invalid signature error", c, err)
	}
}

func TestParsePolicy(t *testing.T) {
	s := newSigner(t, "node-1")
	var w []string
	for _, name := range []string{"w1", "w2", "w3"} {
		w = append(w, newCosigner(t, name).Key())
	}
	witnesses := "witness a " + w[0] + "\nwitness b " + w[1] + " https://b.example/\n"
	tests := []struct{ name, file, want string }{
		{"as in the format's text", "log " + s.Keys()[0] + "\n\n\t# they\n" + witnesses + "witness c " + w[2] + "\ngroup X 2 a b\ngroup Y any c\ngroup both all X Y\nquorum both\n", ""},
		{"no newline at the end", "quorum none", ""},
		{"names in any encoding", "witness \xff\xe9 " + w[0] + "\nquorum \xff\xe9\n", ""},
		{"a witness as the quorum", witnesses + "quorum a\n", ""},
		{"empty", "", "no quorum line"},
		{"two quorums", "quorum none\nquorum none\n", "line 2: duplicate quorum"},
		{"carriage return", "quorum none\r\n", "control character 0x0d"},
		{"unknown keyword", "logs x\n", "line 1"},
		{"missing quorum", witnesses + "quorum c\n", `"c" is not defined`},
		{"group of later names", "group g any a\n" + witnesses + "quorum g\n", `line 1: member "a"`},
		{"group of itself", "group g any g\nquorum g\n", `line 1: member "g"`},
		{"member twice", witnesses + "group g 2 a a\nquorum g\n", "counted twice"},
		{"member of two groups", witnesses + "group g any a\ngroup h any a b\nquorum h\n", "counted twice"},
		{"needs none", witnesses + "group g 0 a b\nquorum g\n", "from 1 to 2"},
		{"needs more than there are", witnesses + "group g 3 a b\nquorum g\n", "from 1 to 2"},
		{"name twice", witnesses + "witness a " + w[2] + "\nquorum a\n", `"a" is reserved or already defined`},
		{"key twice", witnesses + "witness c " + w[0] + "\nquorum a\n", "used by another witness"},
		{"witness with the key of a log", "witness a " + s.Keys()[0] + "\nquorum a\n", "type 0x04"},
		{"a comment like a membership line", "#cryptoserve policy of May\nquorum none\n", ""},
		{"node outside a membership", "#cryptoserve node a\nquorum none\n", "line 1: damaged"},
		{"membership without an end", "#cryptoserve membership bank May 1\nquorum none\n", "RFC 3339"},
		{"membership that needs nobody", "#cryptoserve membership bank current 0\nquorum none\n", "positive"},
		{"key cut off", "log " + s.Keys()[0][:60] + "\nquorum none\n", "line 1"},
		{"key with a typing error", "witness a " + strings.Replace(w[0], "w1", "w4", 1) + "\nquorum a\n", "does not match"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			_, err := ParsePolicy([]byte(tt.file))
			if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("error %v, want one with %q", err, tt.want)
			}
		})
	}
}

func FuzzParsePolicy(f *testing.F) {
	c := newCosigner(f, "w1")
	f.Add([]byte("log " + newSigner(f, "node-1").Keys()[0] + "\nwitness a " + c.Key() + " https://w\ngroup g any a\nquorum g\n"))
	f.Add([]byte("# nothing\nquorum none\n"))
	f.Add(newTestHistory(f).file(f, 2))
	_, head := grow(2)
	signed := cosign(f, sign(f, newSigner(f, "node-1"), head), c)
	f.Fuzz(func(t *testing.T, file []byte) {
		if policy, err := ParsePolicy(file); err == nil {
			_, _ = policy.Check(signed)
		}
	})
}

func TestPublicKeyMayContainPlusSigns(t *testing.T) {
	if got := publicKey("example.com/log+0a1b2c3d+AXy+z+Q"); got != "AXy+z+Q" {
		t.Errorf("got %q, want the whole key", got)
	}
}
