package selftests

import (
	"bytes"
	"context"
	"crypto/fips140"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"cryptoserve/engine/crypto/aead"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/hash"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/crypto/kem"
	"cryptoserve/engine/crypto/mac"
	"cryptoserve/engine/crypto/signature"
)

//go:embed answers.json
var answersJSON []byte

// knownAnswer is the expected output of one algorithm for the fixed inputs. Its keys are public test keys.
type knownAnswer struct {
	Algorithm algs.Name `json:"algorithm"`
	Private   []byte    `json:"private,omitempty"` // asymmetric algorithms only
	Public    []byte    `json:"public,omitempty"`
	Input     []byte    `json:"input,omitempty"` // ciphertext, signature or peer's public key
	Output    []byte    `json:"output,omitempty"`
}

var (
	message    = []byte("cryptoserve known answer test")
	associated = []byte("associated data")
)

var errMismatch = errors.New("output does not match the known answer")

// Run tests every algorithm that this process can use, and returns the first failure.
func Run() error {
	var answers []knownAnswer
	if err := json.Unmarshal(answersJSON, &answers); err != nil {
		return fmt.Errorf("known answers: %w", err)
	}
	return run(answers)
}

func run(answers []knownAnswer) error {
	byName := make(map[algs.Name]*knownAnswer, len(answers))
	for i := range answers {
		byName[answers[i].Algorithm] = &answers[i]
	}
	rows := algs.Rows()
	failed := make([]error, len(rows))
	var next atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(rows)); i = next.Add(1) - 1 {
				failed[i] = runOne(rows[i], byName[rows[i].Name])
			}
		})
	}
	workers.Wait()
	for _, err := range failed {
		if err != nil {
			return err
		}
	}
	return nil
}

func runOne(row algs.Row, a *knownAnswer) error {
	if row.ReadOnly {
		return nil // decrypt-only; other rows cover its primitives
	}
	if !(algs.Policy{Enforced: fips140.Enforced()}).Allows(row, algs.Process) {
		return nil // the engine rejects the algorithm too
	}
	if a == nil {
		return fmt.Errorf("%s has no known answer", row.Name)
	}
	if err := check(row, a); err != nil {
		return fmt.Errorf("%s: %w", row.Name, err)
	}
	return nil
}

// check tests one algorithm. For an authenticated algorithm it also checks that altered input is rejected.
func check(row algs.Row, a *knownAnswer) error {
	switch row.Class {
	case algs.ClassAEAD:
		return checkAEAD(a)
	case algs.ClassSignature:
		return checkSignature(a)
	case algs.ClassPublicEncryption:
		return checkDecryption(a)
	default:
		got, err := compute(row, a)
		return equal(got, a.Output, err)
	}
}

// compute returns the output of a deterministic operation.
func compute(row algs.Row, a *knownAnswer) ([]byte, error) {
	switch row.Class {
	case algs.ClassHash:
		return hash.Sum(row.Name, message, 0)
	case algs.ClassMAC:
		return mac.Sum(row.Name, pattern(int(row.KeyBits)/8), message, mac.Options{})
	case algs.ClassKDF, algs.ClassPassword:
		return kdf.Derive(context.Background(), row.Name, derivation(row.Name))
	case algs.ClassKEM, algs.ClassHybrid:
		key, err := kem.ParsePrivate(row.Name, a.Private)
		if err != nil {
			return nil, err
		}
		return key.Decapsulate(a.Input)
	case algs.ClassAgreement:
		key, err := kem.ParsePrivate(row.Name, a.Private)
		if err != nil {
			return nil, err
		}
		return key.Agree(a.Input)
	default:
		return nil, fmt.Errorf("class %s has no self-test", row.Class)
	}
}

func checkAEAD(a *knownAnswer) error {
	key := pattern(aead.KeyBytes(a.Algorithm))
	got, err := aead.Open(nil, a.Algorithm, key, a.Input, associated)
	if err := equal(got, message, err); err != nil {
		return err
	}
	if _, err := aead.Open(nil, a.Algorithm, key, altered(a.Input), associated); err == nil {
		return errors.New("a modified ciphertext was accepted")
	}
	sealed, err := aead.Seal(nil, a.Algorithm, key, message, associated)
	if err != nil {
		return err
	}
	got, err = aead.Open(nil, a.Algorithm, key, sealed, associated)
	return equal(got, message, err)
}

func checkSignature(a *knownAnswer) error {
	public, err := signature.ParsePublic(a.Algorithm, a.Public)
	if err != nil {
		return err
	}
	if err := public.Verify(message, a.Input, signature.Options{}); err != nil {
		return err
	}
	if public.Verify(associated, a.Input, signature.Options{}) == nil {
		return errors.New("a signature was accepted for the wrong message")
	}
	return nil
}

func checkDecryption(a *knownAnswer) error {
	key, err := kem.ParsePrivate(a.Algorithm, a.Private)
	if err != nil {
		return err
	}
	got, err := key.Decrypt(a.Input, nil, nil)
	if err := equal(got, message, err); err != nil {
		return err
	}
	if _, err := key.Decrypt(altered(a.Input), nil, nil); err == nil {
		return errors.New("a modified ciphertext was accepted")
	}
	return nil
}

func equal(got, want []byte, err error) error {
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return errMismatch
	}
	return nil
}

// altered returns b with its last bit flipped.
func altered(b []byte) []byte {
	c := bytes.Clone(b)
	c[len(c)-1] ^= 1
	return c
}

// pattern returns n fixed test bytes.
func pattern(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(7*i + 3)
	}
	return b
}

// derivation returns the cheapest valid key derivation parameters for an algorithm, to keep the startup self-test fast.
func derivation(name algs.Name) *kdf.Params {
	p := &kdf.Params{Secret: message, OutputBytes: 32}
	switch name {
	case algs.HKDFSHA256, algs.HKDFSHA384, algs.HKDFSHA512:
		p.Salt, p.Info = pattern(16), associated
	case algs.PBKDF2SHA256, algs.PBKDF2SHA512:
		p.Salt, p.Cost = pattern(16), kdf.Cost{Iterations: kdf.MinIterations}
	case algs.Argon2id:
		p.Salt, p.Cost = pattern(16), kdf.Cost{MemoryKiB: 8 << 10, Time: 1, Parallelism: 1}
	case algs.Scrypt:
		p.Salt, p.Cost = pattern(16), kdf.Cost{N: kdf.MinN, R: 8, P: 1}
	default:
		p.Label, p.Context = []byte("label"), associated
	}
	return p
}
