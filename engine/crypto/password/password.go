package password

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/bcrypt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/fault"
)

// Salt and digest sizes that Hash uses, in bytes.
const (
	SaltBytes = 16
	HashBytes = 32
)

const bcryptPasswordBytes = 72

// Result is the outcome of Verify.
type Result struct {
	// Valid reports whether the password matches.
	Valid bool
	// NeedsRehash reports whether the caller should hash the verified password again and store the new hash. It is true
	// if the stored hash uses a verify-only algorithm or a legacy encoding. It is also true if the cost, salt size or
	// digest size is below the current default.
	NeedsRehash bool
	Algorithm   algs.Name
}

// Hash hashes a password of 1 to 4096 bytes with PBKDF2-SHA256, PBKDF2-SHA512, Argon2id or scrypt and returns a PHC
// string. A nil cost means kdf.DefaultCost. It returns fault.Malformed, with the field name, for invalid parameters,
// and fault.Unavailable if it times out while waiting for other password computations to finish.
func Hash(ctx context.Context, name algs.Name, password []byte, cost *kdf.Cost) (string, error) {
	if _, ok := algs.Of(name, algs.ClassPassword); !ok {
		return "", invalidField("algorithm", "is not a supported password hashing algorithm")
	}
	e := encoded{algorithm: name, cost: kdf.DefaultCost(name), salt: make([]byte, SaltBytes)}
	if cost != nil {
		e.cost = *cost
	}
	_, _ = rand.Read(e.salt) // crypto/rand.Read never returns an error
	hash, err := kdf.Derive(ctx, name, &kdf.Params{Secret: password, Salt: e.salt, Cost: e.cost, OutputBytes: HashBytes})
	if err != nil {
		return "", err
	}
	e.hash = hash
	return e.String(), nil
}

// Decoy returns a random password hash that matches no password. Verifying it costs as much as verifying a real hash
// with the default cost, so response time does not reveal whether a password is set.
func Decoy(name algs.Name) string {
	e := encoded{algorithm: name, cost: kdf.DefaultCost(name), salt: make([]byte, SaltBytes), hash: make([]byte, HashBytes)}
	_, _ = rand.Read(e.salt) // crypto/rand.Read never returns an error
	_, _ = rand.Read(e.hash)
	return e.String()
}

// Identify returns the algorithm of a password hash, including Argon2d, without computing it. It returns
// fault.Malformed for the field "hash" if the hash is invalid.
func Identify(hash string) (algs.Name, error) {
	e, err := parse(hash)
	if err != nil {
		return "", err
	}
	return e.algorithm, nil
}

// Weakness is like kdf.Weakness for the parameters of a password hash. It returns "" if the hash is invalid.
func Weakness(hash string) string {
	e, err := parse(hash)
	if err != nil {
		return ""
	}
	return kdf.Weakness(e.algorithm, &kdf.Params{Salt: e.salt, Cost: e.cost, OutputBytes: len(e.hash)})
}

// Row returns the algorithm table entry for a name returned by Identify. Algorithms that are not in the table, such as
// bcrypt and Argon2i, are reported as not FIPS-approved.
func Row(name algs.Name) algs.Row {
	row, _ := algs.Lookup(name)
	row.Name = name
	return row
}

// Verify checks a password against a password hash, using a constant-time comparison. It returns fault.Malformed for
// the field "hash" or "password" if either is invalid for the algorithm, and fault.Unavailable if it times out while
// waiting for other password computations to finish.
func Verify(ctx context.Context, hash string, password []byte) (Result, error) {
	e, err := parse(hash)
	if err != nil {
		return Result{}, err
	}
	if len(password) < kdf.MinPasswordBytes || len(password) > kdf.MaxPasswordBytes {
		return Result{}, invalidField("password", fmt.Sprintf("must be %d to %d bytes", kdf.MinPasswordBytes, kdf.MaxPasswordBytes))
	}
	valid, err := e.matches(ctx, password)
	if err != nil {
		return Result{}, err
	}
	return Result{Valid: valid, NeedsRehash: e.needsRehash(), Algorithm: e.algorithm}, nil
}

func (e *encoded) matches(ctx context.Context, password []byte) (bool, error) {
	var got []byte
	var err error
	switch e.algorithm {
	case Bcrypt:
		return e.matchesBcrypt(ctx, password)
	case Argon2d:
		return false, malformed("Argon2d is not supported: the user must set a new password")
	case Argon2i:
		got, err = e.argon2i(ctx, password)
	default:
		got, err = kdf.DeriveExisting(ctx, e.algorithm, &kdf.Params{Secret: password, Salt: e.salt, Cost: e.cost, OutputBytes: len(e.hash)})
	}
	if err != nil {
		return false, err
	}
	return subtle.ConstantTimeCompare(got, e.hash) == 1, nil
}

func (e *encoded) argon2i(ctx context.Context, password []byte) ([]byte, error) {
	c := e.cost
	release, err := kdf.Acquire(ctx, int64(c.MemoryKiB)<<10)
	if err != nil {
		return nil, err
	}
	defer release()
	//nolint:gosec // G115: parse checks these values against the kdf limits
	return argon2.Key(password, e.salt, uint32(c.Time), uint32(c.MemoryKiB), uint8(c.Parallelism), uint32(len(e.hash))), nil
}

func (e *encoded) matchesBcrypt(ctx context.Context, password []byte) (bool, error) {
	if len(password) > bcryptPasswordBytes {
		return false, invalidField("password", fmt.Sprintf("must be at most %d bytes for bcrypt", bcryptPasswordBytes))
	}
	if bytes.IndexByte(password, 0) >= 0 {
		return false, invalidField("password", "must not contain a zero byte for bcrypt")
	}
	release, err := kdf.Acquire(ctx, 0)
	if err != nil {
		return false, err
	}
	defer release()
	err = bcrypt.CompareHashAndPassword([]byte(e.bcrypt), password)
	if err != nil && !errors.Is(err, bcrypt.ErrMismatchedHashAndPassword) {
		return false, fault.Wrap(fault.Internal, "password.verify", "", err)
	}
	return err == nil, nil
}

// needsRehash reports whether the hash is weaker than the default output of Hash or uses a legacy encoding.
func (e *encoded) needsRehash() bool {
	if _, ok := algs.Of(e.algorithm, algs.ClassPassword); !ok || e.legacy {
		return true
	}
	c, today := e.cost, kdf.DefaultCost(e.algorithm)
	return len(e.salt) < SaltBytes || len(e.hash) < HashBytes ||
		c.Iterations < today.Iterations ||
		c.MemoryKiB < today.MemoryKiB || c.Time < today.Time || c.Parallelism < today.Parallelism ||
		c.N < today.N || c.R < today.R || c.P < today.P
}
