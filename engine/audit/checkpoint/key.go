package checkpoint

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	formats "github.com/transparency-dev/formats/note"
	"golang.org/x/mod/sumdb/note"
)

// Signature types (c2sp.org/signed-note, section "Signature types").
const (
	typeEd25519            = 0x01
	typeECDSA              = 0x02
	typeEd25519Cosignature = 0x04
	typeMLDSA44Cosignature = 0x06
)

// NewVerifier returns a verifier for log signatures or witness cosignatures from a verifier key of the form
// NAME+ID+BASE64.
func NewVerifier(key string) (note.Verifier, error) {
	name, id, material, err := splitKey(key)
	if err != nil {
		return nil, err
	}
	switch material[0] {
	case typeEd25519, typeECDSA, typeEd25519Cosignature, typeMLDSA44Cosignature:
	default:
		return nil, fmt.Errorf("verifier key %q has unsupported type 0x%02x", name, material[0])
	}
	v, err := formats.NewVerifier(key)
	if err != nil {
		return nil, fmt.Errorf("verifier key %q is invalid: %w", name, err)
	}
	// For a witness key, formats.NewVerifier ignores the given key ID and computes its own. Without this check, a typo
	// in the key would show up only later, as missing signatures.
	if fmt.Sprintf("%08x", v.KeyHash()) != id {
		return nil, fmt.Errorf("the ID in verifier key %q does not match its public key; copy the entire key again", name)
	}
	return v, nil
}

// NewWitnessVerifier is like NewVerifier but accepts only witness keys.
func NewWitnessVerifier(key string) (note.Verifier, error) {
	v, err := NewVerifier(key)
	if err != nil {
		return nil, err
	}
	if _, _, material, err := splitKey(key); err != nil || material[0] != typeEd25519Cosignature && material[0] != typeMLDSA44Cosignature {
		return nil, fmt.Errorf("verifier key %q is a log key; a witness key must have type 0x04 or 0x06", v.Name())
	}
	return v, nil
}

// splitKey splits a verifier key into its parts. The first byte of material is the signature type.
func splitKey(key string) (name, id string, material []byte, err error) {
	name, rest, _ := strings.Cut(key, "+")
	id, encoded, ok := strings.Cut(rest, "+")
	material, strict := decode64(encoded)
	if !ok || !strict || len(material) < 2 || !validName(name) {
		return "", "", nil, fmt.Errorf("invalid verifier key %.100q: expected NAME+ID+BASE64", key)
	}
	return name, id, material, nil
}

// validName reports whether name is allowed in a signature line.
func validName(name string) bool {
	return name != "" && utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool {
		return unicode.IsSpace(r) || unicode.IsControl(r) || r == '+'
	})
}

// keyID computes the signed-note key ID for every signature type except ECDSA (0x02).
func keyID(name string, kind byte, public []byte) uint32 {
	sum := sha256.Sum256(append(append([]byte(name+"\n"), kind), public...))
	return binary.BigEndian.Uint32(sum[:])
}

func vkey(name string, id uint32, kind byte, public []byte) string {
	return fmt.Sprintf("%s+%08x+%s", name, id, base64.StdEncoding.EncodeToString(append([]byte{kind}, public...)))
}

// secretPrefix is the prefix of a private key in the format of golang.org/x/mod/sumdb/note.
const secretPrefix = "PRIVATE+KEY+"

// Cosigner creates timestamped Ed25519 witness cosignatures (type 0x04). It is safe for concurrent use.
type Cosigner struct {
	signer *formats.Signer
	key    string
	secret string
}

// NewCosigner returns a cosigner with the given name, such as witness.example/w1.
func NewCosigner(name string, key ed25519.PrivateKey) (*Cosigner, error) {
	if !validName(name) {
		return nil, fmt.Errorf("witness name %q must not be empty or contain spaces or plus signs", name)
	}
	if len(key) != ed25519.PrivateKeySize {
		return nil, errors.New("the witness key is not an Ed25519 key")
	}
	public := key.Public().(ed25519.PublicKey)
	id := keyID(name, typeEd25519Cosignature, public)
	secret := secretPrefix + vkey(name, id, typeEd25519Cosignature, key.Seed())
	signer, err := formats.NewSignerForCosignatureV1(secret)
	if err != nil {
		return nil, fmt.Errorf("witness key: %w", err)
	}
	return &Cosigner{signer: signer, key: vkey(name, id, typeEd25519Cosignature, public), secret: secret}, nil
}

// ReadCosigner parses a private key in the format returned by Cosigner.Secret.
func ReadCosigner(secret string) (*Cosigner, error) {
	damaged := errors.New("invalid or corrupt witness private key")
	key, ok := strings.CutPrefix(secret, secretPrefix)
	name, id, material, err := splitKey(key)
	if !ok || err != nil || material[0] != typeEd25519Cosignature || len(material) != 1+ed25519.SeedSize {
		return nil, damaged // do not return err, which quotes the private key
	}
	c, err := NewCosigner(name, ed25519.NewKeyFromSeed(material[1:]))
	if err != nil || fmt.Sprintf("%08x", c.signer.KeyHash()) != id {
		return nil, damaged
	}
	return c, nil
}

// Key returns the verifier key.
func (c *Cosigner) Key() string { return c.key }

// String returns the verifier key, so that formatting a Cosigner does not reveal the private key.
func (c *Cosigner) String() string { return c.key }

// Name returns the name of the witness.
func (c *Cosigner) Name() string { return c.signer.Name() }

// Secret returns the name and private key as a single line for storage in a file.
func (c *Cosigner) Secret() string { return c.secret }

// Cosign returns the cosignature line for a checkpoint. The caller must have verified the checkpoint.
func (c *Cosigner) Cosign(signed []byte) ([]byte, error) {
	text, err := textOf(signed)
	if err != nil {
		return nil, err
	}
	cosigned, err := note.Sign(&note.Note{Text: text}, c.signer)
	if err != nil {
		return nil, fmt.Errorf("cosign checkpoint: %w", err)
	}
	return cosigned[len(text)+1:], nil
}

// Cosignature extracts and verifies the witness's cosignature line from its response to a checkpoint. Other signatures
// in the response are ignored.
func Cosignature(signed, response []byte, witness note.Verifier) ([]byte, error) {
	text, err := textOf(signed)
	if err != nil {
		return nil, err
	}
	n, err := note.Open(append([]byte(text+"\n"), response...), note.VerifierList(witness))
	if err != nil {
		return nil, fmt.Errorf("the response has no valid cosignature from %q: %w", witness.Name(), err)
	}
	if n.Text != text {
		return nil, fmt.Errorf("the response from %q signs a different checkpoint", witness.Name())
	}
	return fmt.Appendf(nil, "— %s %s\n", n.Sigs[0].Name, n.Sigs[0].Base64), nil
}
