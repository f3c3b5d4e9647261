package password

import (
	"encoding/base64"
	"fmt"
	"math/bits"
	"strconv"
	"strings"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/kdf"
	"cryptoserve/engine/fault"
)

// Algorithms that are recognized in existing password hashes but never used for new ones. They are not in the table of
// package algs, so they never count as FIPS-approved.
const (
	Argon2i algs.Name = "Argon2i"
	Argon2d algs.Name = "Argon2d" // rejected by Verify
	Bcrypt  algs.Name = "bcrypt"
)

// Limits on a password hash.
const (
	maxEncodedBytes = 512
	minSaltBytes    = kdf.MinSaltBytes
	maxSaltBytes    = 64
	minHashBytes    = 16
	maxHashBytes    = 64
	minBcryptCost   = 4
	maxBcryptCost   = 15
	bcryptLength    = 60
)

// encoded is a parsed password hash whose cost is within the limits.
type encoded struct {
	algorithm algs.Name
	cost      kdf.Cost
	salt      []byte
	hash      []byte
	legacy    bool   // uses a legacy encoding, such as that of an imported deployment
	bcrypt    string // the complete bcrypt hash
}

// ids maps PHC identifiers to algorithms. bcrypt is parsed separately.
var ids = map[string]algs.Name{
	"argon2id":      algs.Argon2id,
	"argon2i":       Argon2i,
	"argon2d":       Argon2d,
	"scrypt":        algs.Scrypt,
	"pbkdf2-sha256": algs.PBKDF2SHA256,
	"pbkdf2-sha512": algs.PBKDF2SHA512,
}

// String returns the hash in PHC format. It is the inverse of parse, except for bcrypt and legacy encodings.
func (e *encoded) String() string {
	var head string
	switch c := e.cost; e.algorithm {
	case algs.Argon2id, Argon2i, Argon2d:
		head = fmt.Sprintf("$%s$v=19$m=%d,t=%d,p=%d", strings.ToLower(string(e.algorithm)), c.MemoryKiB, c.Time, c.Parallelism)
	case algs.Scrypt:
		head = fmt.Sprintf("$scrypt$ln=%d,r=%d,p=%d", bits.Len(uint(c.N))-1, c.R, c.P)
	case algs.PBKDF2SHA256:
		head = fmt.Sprintf("$pbkdf2-sha256$i=%d", c.Iterations)
	case algs.PBKDF2SHA512:
		head = fmt.Sprintf("$pbkdf2-sha512$i=%d", c.Iterations)
	default: // bcrypt
		return e.bcrypt
	}
	return head + "$" + base64.RawStdEncoding.EncodeToString(e.salt) + "$" + base64.RawStdEncoding.EncodeToString(e.hash)
}

// parse parses and validates a password hash. It returns fault.Malformed for the field "hash".
func parse(s string) (*encoded, error) {
	if len(s) > maxEncodedBytes {
		return nil, malformed("is too long to be a password hash")
	}
	fields := strings.Split(s, "$")
	if len(fields) < 4 || fields[0] != "" {
		return nil, malformed("is not a supported password hash")
	}
	switch fields[1] {
	case "2a", "2b", "2y":
		return parseBcrypt(s, fields[2:])
	}
	e := &encoded{algorithm: ids[fields[1]]}
	var text []string // salt and hash
	var ok, padded bool
	switch e.algorithm {
	case algs.Argon2id, Argon2i, Argon2d:
		if len(fields) != 6 || fields[2] != "v=19" {
			return nil, malformed("is not an Argon2 version 1.3 (v=19) hash")
		}
		ok = numbers(fields[3], []string{"m=", "t=", "p="}, &e.cost.MemoryKiB, &e.cost.Time, &e.cost.Parallelism)
		text = fields[4:]
	case algs.Scrypt:
		ok = e.scryptCost(fields[2])
		padded = e.legacy
		text = fields[3:]
	case algs.PBKDF2SHA256, algs.PBKDF2SHA512:
		ok = numbers(fields[2], []string{"i="}, &e.cost.Iterations)
		if !ok {
			ok = numbers(fields[2], []string{""}, &e.cost.Iterations)
			e.legacy = true
		}
		text = fields[3:]
		if padded = e.legacy && strings.Contains(s, "="); e.legacy && !padded {
			// Python's passlib writes "." for "+" and omits padding.
			text = strings.Split(strings.ReplaceAll(strings.Join(text, "$"), ".", "+"), "$")
		}
	default:
		return nil, malformed("is not a supported password hash")
	}
	if !ok || len(text) != 2 {
		return nil, malformed("has malformed parameters")
	}
	if e.salt, ok = decode(text[0], minSaltBytes, maxSaltBytes, padded); !ok {
		return nil, malformed(fmt.Sprintf("the salt must be %d to %d bytes in strict base64", minSaltBytes, maxSaltBytes))
	}
	if e.hash, ok = decode(text[1], minHashBytes, maxHashBytes, padded); !ok {
		return nil, malformed(fmt.Sprintf("the digest must be %d to %d bytes in strict base64", minHashBytes, maxHashBytes))
	}
	if kdf.CheckExisting(family(e.algorithm), e.cost, len(e.hash)) != nil {
		return nil, malformed("has a cost outside the supported range")
	}
	return e, nil
}

// family returns the algorithm whose limits and defaults apply to name.
func family(name algs.Name) algs.Name {
	if name == Argon2i || name == Argon2d {
		return algs.Argon2id
	}
	return name
}

func (e *encoded) scryptCost(s string) bool {
	if numbers(s, []string{"n=", "r=", "p="}, &e.cost.N, &e.cost.R, &e.cost.P) {
		e.legacy = true
		return true
	}
	var ln int
	if !numbers(s, []string{"ln=", "r=", "p="}, &ln, &e.cost.R, &e.cost.P) || ln > bits.Len(kdf.MaxN)-1 {
		return false
	}
	e.cost.N = 1 << ln
	return true
}

func parseBcrypt(s string, fields []string) (*encoded, error) {
	cost, ok := 0, false
	if len(s) == bcryptLength && len(fields) == 2 && len(fields[0]) == 2 {
		cost, ok = number(strings.TrimPrefix(fields[0], "0"))
	}
	if !ok || strings.Trim(fields[1], "./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz") != "" {
		return nil, malformed("is not a valid bcrypt hash")
	}
	if cost < minBcryptCost || cost > maxBcryptCost {
		return nil, malformed("has a cost outside the supported range")
	}
	return &encoded{algorithm: Bcrypt, legacy: true, bcrypt: s}, nil
}

// numbers parses comma-separated numbers, each prefixed by the corresponding entry in names.
func numbers(s string, names []string, to ...*int) bool {
	parts := strings.Split(s, ",")
	if len(parts) != len(names) {
		return false
	}
	for i, name := range names {
		digits, ok := strings.CutPrefix(parts[i], name)
		if !ok {
			return false
		}
		if *to[i], ok = number(digits); !ok {
			return false
		}
	}
	return true
}

// number parses a canonical decimal number of at most nine digits.
func number(s string) (int, bool) {
	n, err := strconv.Atoi(s)
	return n, err == nil && len(s) <= 9 && n >= 0 && strconv.Itoa(n) == s
}

// decode decodes canonical base64, with or without padding as specified.
func decode(s string, least, most int, padded bool) ([]byte, bool) {
	encoding := base64.RawStdEncoding
	if padded {
		encoding = base64.StdEncoding
	}
	// encoding/base64 skips line breaks, so reject them explicitly.
	if len(s) > encoding.EncodedLen(most) || strings.ContainsAny(s, "\r\n") {
		return nil, false
	}
	b, err := encoding.Strict().DecodeString(s)
	return b, err == nil && len(b) >= least && len(b) <= most
}

func malformed(detail string) *fault.Error { return invalidField("hash", detail) }

func invalidField(field, detail string) *fault.Error {
	return &fault.Error{
		Kind: fault.Malformed, Op: "password", Detail: "invalid password hashing parameters",
		Fields: []fault.Field{{Name: field, Detail: detail}},
	}
}
