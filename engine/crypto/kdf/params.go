package kdf

import (
	"bytes"
	"fmt"
	"math/bits"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/strength"
	"cryptoserve/engine/fault"
)

// Parameter limits; see the package documentation.
const (
	MinSecretBytes   = 16
	MaxSecretBytes   = 4096
	MinPasswordBytes = 1
	MaxPasswordBytes = 4096
	MinSaltBytes     = 8 // password-based algorithms only
	MaxSaltBytes     = 1024
	MaxInfoBytes     = 1024 // applies to info, label and context
	MaxOutputBytes   = 1024 // HKDF allows more; see MaxOutput

	MinIterations     = strength.MinIterations
	MaxIterations     = 10_000_000
	maxWorkSHA256     = 10_000_000 // limit on PBKDF2 iterations x output blocks
	maxWorkSHA512     = 4_000_000
	MinMemoryKiB      = 8 << 10
	MaxMemoryKiB      = 256 << 10
	MaxTime           = 10
	MaxParallelism    = 16
	maxMemoryTimesKiB = 1 << 20 // limit on Argon2id memory in KiB x passes
	MinN              = 1 << 10
	MaxN              = 1 << 20
	MaxR              = 32
	MaxP              = 16
	maxScryptBytes    = 256 << 20 // limit on 128 x N x r x p
)

// minCost holds the minimum cost parameters for password-based derivation.
type minCost struct{ iterations, memoryKiB, n int }

// minCostNew holds the minimum costs for deriving a new key or password hash.
var minCostNew = minCost{MinIterations, MinMemoryKiB, MinN}

// minCostExisting returns the minimum costs for verifying an existing password hash, which are the lowest that the
// algorithms define (RFC 9106 section 3.1, RFC 7914 section 2). Weak existing hashes must remain verifiable so that
// they can be upgraded.
func minCostExisting(c Cost) minCost { return minCost{1, 8 * max(1, c.Parallelism), 2} }

// Cost holds the work factors of a password-based algorithm. Fields that the algorithm does not use must be 0.
type Cost struct {
	Iterations  int // PBKDF2
	MemoryKiB   int // Argon2id: m
	Time        int // Argon2id: t, passes over the memory
	Parallelism int // Argon2id: p, lanes
	N           int // scrypt: CPU and memory cost, a power of two
	R           int // scrypt: block size
	P           int // scrypt: parallelization
}

// Params are the input of a derivation. A field that the algorithm does not use must be empty.
type Params struct {
	Secret      []byte // input key for HKDF and KBKDF, or the password
	Salt        []byte // HKDF and password-based algorithms
	Info        []byte // HKDF
	Label       []byte // KBKDF: purpose of the key
	Context     []byte // KBKDF: party that the key belongs to
	Cost        Cost   // password-based algorithms only
	OutputBytes int
}

// DefaultCost returns the default cost of a password-based algorithm: the OWASP recommendation for PBKDF2, the second
// recommended option of RFC 9106 section 4 for Argon2id (64 MiB, 3 passes, 4 lanes), and 128 MiB for scrypt. It returns
// zero for other algorithms.
//
// Callers derive keys with these values, so they must never change. To raise the cost of password hashes, give package
// password its own table.
func DefaultCost(name algs.Name) Cost {
	switch name {
	case algs.PBKDF2SHA256:
		return Cost{Iterations: 600_000}
	case algs.PBKDF2SHA512:
		return Cost{Iterations: 210_000}
	case algs.Argon2id:
		return Cost{MemoryKiB: 64 << 10, Time: 3, Parallelism: 4}
	case algs.Scrypt:
		return Cost{N: 1 << 17, R: 8, P: 1}
	default:
		return Cost{}
	}
}

// MaxOutput returns the maximum output length in bytes, or 0 if name is not a key derivation function.
func MaxOutput(name algs.Name) int {
	switch name {
	case algs.HKDFSHA256, algs.HKDFSHA384, algs.HKDFSHA512:
		return 255 * hashBytes(name) // RFC 5869 section 2.3
	case algs.KBKDFHMACSHA256, algs.KBKDFHMACSHA384, algs.KBKDFHMACSHA512,
		algs.PBKDF2SHA256, algs.PBKDF2SHA512, algs.Argon2id, algs.Scrypt:
		return MaxOutputBytes
	default:
		return 0
	}
}

// Weakness returns why the parameters of a FIPS-approved algorithm are not approved; see package strength. It returns
// "" for any other algorithm.
func Weakness(name algs.Name, p *Params) string {
	row, ok := algs.Of(name, algs.ClassKDF, algs.ClassPassword)
	switch {
	case !ok || row.Approval != algs.Approved:
		return ""
	case row.Class == algs.ClassPassword:
		return strength.PBKDF2(len(p.Salt), p.Cost.Iterations, p.OutputBytes)
	default:
		return strength.Secret(min(len(p.Secret), p.OutputBytes))
	}
}

// Check returns fault.Malformed, with the field name, if Derive would reject the parameters.
func Check(name algs.Name, p *Params) error {
	return invalidParams(check(name, p, minCostNew))
}

func invalidParams(bad *fault.Field) error {
	if bad == nil {
		return nil
	}
	return &fault.Error{
		Kind: fault.Malformed, Op: "kdf.derive", Detail: "invalid key derivation parameters", Fields: []fault.Field{*bad},
	}
}

// CheckExisting returns fault.Malformed if DeriveExisting would reject the cost for the given output length.
func CheckExisting(name algs.Name, c Cost, outputBytes int) error {
	p := Params{Secret: make([]byte, 1), Salt: make([]byte, MinSaltBytes), Cost: c, OutputBytes: outputBytes}
	return invalidParams(check(name, &p, minCostExisting(c)))
}

func check(name algs.Name, p *Params, least minCost) *fault.Field {
	row, ok := algs.Of(name, algs.ClassKDF, algs.ClassPassword)
	if !ok || MaxOutput(name) == 0 {
		return &fault.Field{Name: "algorithm", Detail: "is not a supported key derivation function"}
	}
	var bad *fault.Field
	if row.Class == algs.ClassKDF {
		bad = checkSecret(name, p, least)
	} else {
		bad = checkPassword(name, p, least)
	}
	if bad != nil {
		return bad
	}
	return checkRange("output_bytes", p.OutputBytes, 1, MaxOutput(name))
}

func checkSecret(name algs.Name, p *Params, least minCost) *fault.Field {
	hkdf := name == algs.HKDFSHA256 || name == algs.HKDFSHA384 || name == algs.HKDFSHA512
	only := func(has bool) int {
		if has {
			return MaxInfoBytes
		}
		return 0
	}
	if bytes.IndexByte(p.Label, 0) >= 0 {
		return &fault.Field{Name: "label", Detail: "must not contain zero bytes"}
	}
	return firstError(
		checkRange("secret", len(p.Secret), MinSecretBytes, MaxSecretBytes, "bytes"),
		checkRange("salt", len(p.Salt), 0, only(hkdf), "bytes"),
		checkRange("info", len(p.Info), 0, only(hkdf), "bytes"),
		checkRange("label", len(p.Label), 0, only(!hkdf), "bytes"),
		checkRange("context", len(p.Context), 0, only(!hkdf), "bytes"),
		checkCost(name, p.Cost, 1, least),
	)
}

func checkPassword(name algs.Name, p *Params, least minCost) *fault.Field {
	return firstError(
		checkRange("password", len(p.Secret), MinPasswordBytes, MaxPasswordBytes, "bytes"),
		checkRange("salt", len(p.Salt), MinSaltBytes, MaxSaltBytes, "bytes"),
		checkRange("info", len(p.Info), 0, 0, "bytes"),
		checkRange("label", len(p.Label), 0, 0, "bytes"),
		checkRange("context", len(p.Context), 0, 0, "bytes"),
		checkRange("output_bytes", p.OutputBytes, 1, MaxOutput(name)), // check first, since checkCost multiplies by this value
		checkCost(name, p.Cost, p.OutputBytes, least),
	)
}

// checkCost checks that each cost field is within its limits, or 0 if the algorithm does not use it.
func checkCost(name algs.Name, c Cost, outputBytes int, from minCost) *fault.Field {
	pbkdf2 := name == algs.PBKDF2SHA256 || name == algs.PBKDF2SHA512
	argon2id, scrypt := name == algs.Argon2id, name == algs.Scrypt
	limit := func(field string, n, least, most int, has bool) *fault.Field {
		if !has {
			least, most = 0, 0
		}
		return checkRange(field, n, least, most)
	}
	bad := firstError(
		limit("iterations", c.Iterations, from.iterations, MaxIterations, pbkdf2),
		limit("memory_kib", c.MemoryKiB, from.memoryKiB, MaxMemoryKiB, argon2id),
		limit("time", c.Time, 1, MaxTime, argon2id),
		limit("parallelism", c.Parallelism, 1, MaxParallelism, argon2id),
		limit("n", c.N, from.n, MaxN, scrypt),
		limit("r", c.R, 1, MaxR, scrypt),
		limit("p", c.P, 1, MaxP, scrypt),
	)
	switch {
	case bad != nil:
		return bad
	case pbkdf2:
		work := maxWorkSHA256
		if name == algs.PBKDF2SHA512 {
			work = maxWorkSHA512
		}
		blocks := (outputBytes + hashBytes(name) - 1) / hashBytes(name)
		if c.Iterations*blocks > work {
			return &fault.Field{Name: "iterations", Detail: fmt.Sprintf("is too large: iterations * output blocks must be at most %d", work)}
		}
	case argon2id:
		if c.MemoryKiB*c.Time > maxMemoryTimesKiB {
			return &fault.Field{Name: "memory_kib", Detail: fmt.Sprintf("is too large: memory_kib * time must be at most %d", maxMemoryTimesKiB)}
		}
	case scrypt:
		if bits.OnesCount(uint(c.N)) != 1 {
			return &fault.Field{Name: "n", Detail: "must be a power of two"}
		}
		if 128*int64(c.N)*int64(c.R)*int64(c.P) > maxScryptBytes {
			return &fault.Field{Name: "n", Detail: fmt.Sprintf("is too large: 128 * n * r * p must be at most %d", maxScryptBytes)}
		}
	}
	return nil
}

// checkRange returns a field error if n is out of range. A maximum of 0 means that the algorithm does not use the field.
func checkRange(field string, n, least, most int, unit ...string) *fault.Field {
	switch {
	case n >= least && n <= most:
		return nil
	case most == 0:
		return &fault.Field{Name: field, Detail: "is not used by this algorithm"}
	case len(unit) > 0:
		return &fault.Field{Name: field, Detail: fmt.Sprintf("must be %d to %d %s", least, most, unit[0])}
	default:
		return &fault.Field{Name: field, Detail: fmt.Sprintf("must be %d to %d", least, most)}
	}
}

func firstError(fields ...*fault.Field) *fault.Field {
	for _, f := range fields {
		if f != nil {
			return f
		}
	}
	return nil
}
