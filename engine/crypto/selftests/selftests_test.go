package selftests

import (
	"encoding/json"
	"errors"
	"flag"
	"os"
	"strings"
	"testing"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/signature"
	"cryptoserve/tools/dev/testenv"
)

var update = flag.Bool("update", false, "add the answers of algorithms that have none; existing ones never change")

func TestMain(m *testing.M) {
	flag.Parse()
	if *update {
		if err := addAnswers(); err != nil {
			panic(err)
		}
	}
	os.Exit(m.Run())
}

// addAnswers makes the answers of algorithms that have none.
func addAnswers() error {
	var answers []knownAnswer
	if err := json.Unmarshal(answersJSON, &answers); err != nil {
		return err
	}
	known := map[algs.Name]bool{}
	for _, a := range answers {
		known[a.Algorithm] = true
	}
	for _, row := range algs.Rows() {
		if known[row.Name] || row.ReadOnly {
			continue
		}
		a, err := newAnswer(row)
		if err != nil {
			return err
		}
		answers = append(answers, a)
	}
	text, err := json.MarshalIndent(answers, "", " ")
	if err != nil {
		return err
	}
	answersJSON = append(text, '\n')
	return os.WriteFile("answers.json", answersJSON, 0o600)
}

func newAnswer(row algs.Row) (a knownAnswer, err error) {
	a.Algorithm = row.Name
	switch row.Class {
	case algs.ClassAEAD:
		a.Input, err = aead.Seal(nil, row.Name, pattern(aead.KeyBytes(row.Name)), message, associated)
		return a, err
	case algs.ClassSignature:
		public, private, err := signature.Generate(row.Name)
		if err != nil {
			return a, err
		}
		key, err := signature.ParsePrivate(row.Name, private)
		if err != nil {
			return a, err
		}
		a.Public = public
		a.Input, err = key.Sign(message, signature.Options{})
		return a, err
	case algs.ClassHash, algs.ClassMAC, algs.ClassKDF, algs.ClassPassword, algs.ClassUnknown:
	case algs.ClassPublicEncryption, algs.ClassKEM, algs.ClassHybrid, algs.ClassAgreement:
		var public []byte
		if public, a.Private, err = kem.Generate(row.Name); err != nil {
			return a, err
		}
		switch row.Class {
		case algs.ClassPublicEncryption:
			a.Input, err = kem.Encrypt(row.Name, public, message, nil, nil)
			return a, err
		case algs.ClassAgreement:
			a.Input = public // with itself
		default:
			if a.Input, _, err = kem.Encapsulate(row.Name, public); err != nil {
				return a, err
			}
		}
	}
	a.Output, err = compute(row, &a)
	return a, err
}

func TestKnownAnswers(t *testing.T) {
	testenv.Sequential(t)
	if err := Run(); err != nil {
		t.Fatal(err)
	}
}

// TestRunFindsEachWrongAnswer alters the answer of each algorithm in turn.
func TestRunFindsEachWrongAnswer(t *testing.T) {
	testenv.Sequential(t)
	var answers []knownAnswer
	if err := json.Unmarshal(answersJSON, &answers); err != nil {
		t.Fatal(err)
	}
	for i, a := range answers {
		row, ok := algs.Lookup(a.Algorithm)
		if !ok {
			t.Errorf("%s is not in the table", a.Algorithm)
			continue
		}
		if strings.HasPrefix(string(row.Name), "SLH-DSA") && row.Name != algs.SLHDSASHA2128f {
			continue // one set stands for all: the check is the same code, and slow
		}
		broken := answers[i]
		if len(a.Output) > 0 {
			broken.Output = altered(a.Output)
		} else {
			broken.Input = altered(a.Input)
		}
		if err := check(row, &broken); err == nil {
			t.Errorf("%s: an altered answer passes", a.Algorithm)
		}
	}
	if err := run(answers[1:]); err == nil || errors.Is(err, errMismatch) {
		t.Errorf("an algorithm without an answer: %v", err)
	}
}

func BenchmarkRun(b *testing.B) {
	for b.Loop() {
		if err := Run(); err != nil {
			b.Fatal(err)
		}
	}
}
