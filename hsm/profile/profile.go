// Package profile describes how PKCS#11 modules differ from the standard. The built-in profiles are in profiles.yaml,
// and an operator can supply a custom one. The package makes no call to a module.
package profile

import (
	"bytes"
	_ "embed" // for the table of profiles
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/goccy/go-yaml"
	"github.com/miekg/pkcs11"

	"cryptoserve/engine/fault"
	"cryptoserve/hsm/internal/p11"
)

// Profile says how a PKCS#11 module differs from the standard, and which keys the appliance can have in its tokens. The zero value of
// a field is what PKCS#11 v3.1 says.
type Profile struct {
	Name string `yaml:"name"`
	// Module is the product with its versions. Tried says how far it was tried, Sources on which documents the row rests.
	Module  string   `yaml:"module"`
	Tried   string   `yaml:"tried,omitempty"`
	Sources []string `yaml:"sources,omitempty"`
	// Makers are the beginnings of the manufacturer's name as the module reports it. Without any the profile is chosen by name only.
	Makers []string `yaml:"makers,omitempty"`

	// Keys is KeysFull (the default) or KeysDeriveOnly.
	Keys Level `yaml:"keys,omitempty"`
	// Made are the labels of keys that the vendor's tool makes, because the module cannot.
	Made []string `yaml:"made,omitempty"`
	// Omit are the names of attributes that are neither sent nor compared: of all objects, of keys for HMAC (hmac), of AES keys (aes), of
	// private and of public keys.
	Omit map[string][]string `yaml:"omit,omitempty"`
	// KeyWrap is the mechanism of RFC 5649; 0 is CKM_AES_KEY_WRAP_KWP, 0x210B.
	KeyWrap uint `yaml:"key_wrap,omitempty"`
	// HMACKeyType is CKA_KEY_TYPE of keys for HMAC-SHA256; 0 is CKK_GENERIC_SECRET, 0x10.
	HMACKeyType uint `yaml:"hmac_key_type,omitempty"`
	// PrivatePublicKeys says that public keys must be CKA_PRIVATE, too.
	PrivatePublicKeys bool `yaml:"private_public_keys,omitempty"`
	// SessionKeys says whether there are keys that end with their session; absent is true.
	SessionKeys *bool `yaml:"session_keys,omitempty"`
	// ReadableSecrets says whether a secret may be made that can be read, as the result of a key agreement must; absent is true.
	ReadableSecrets *bool `yaml:"readable_secrets,omitempty"`
	// MaxMessage is the most bytes that the module signs or encrypts in one call; 0 is 16 MiB.
	MaxMessage int `yaml:"max_message,omitempty"`
	// GCMNonce is token when the module insists on making the nonces of AES-GCM itself.
	GCMNonce string `yaml:"gcm_nonce,omitempty"`
	// Trust is how the security officer marks a key as CKA_TRUSTED: mark the object, or replace it by a marked copy. Without it keys
	// cannot be transferred to or from such tokens.
	Trust string `yaml:"trust,omitempty"`
	// Sessions is how many calls run at once unless the configuration says otherwise; 0 is hsm.DefaultSessions.
	Sessions int `yaml:"sessions,omitempty"`
	// Parameters is what C_Initialize gets in pReserved unless the configuration says otherwise.
	Parameters string `yaml:"parameters,omitempty"`
	// Mend is what the vendor's own tools do about what is missing.
	Mend string `yaml:"mend,omitempty"`
}

// Level says which keys a token has.
type Level string

const (
	// KeysFull are the master key, the node's pair and two keys that wrap others.
	KeysFull Level = "full"
	// KeysDeriveOnly are the master key and the node's pair. Keys of protection hsm and joins by transfer need the other two.
	KeysDeriveOnly Level = "derive-only"
)

// Values of Profile.Trust.
const (
	TrustMark    = "mark"
	TrustReplace = "replace"
)

// The labels that Profile.Made can name.
const (
	// MasterPrefix is the label of a master key without its generation.
	MasterPrefix = "cs-master-"
	LabelMaster  = MasterPrefix + "1"
	LabelNode    = "cs-node"
)

const (
	// NonceFromHSM is the value of Profile.GCMNonce for a module that generates AES-GCM nonces itself.
	NonceFromHSM = "token"
	// MaxMessage is the default and upper limit of Profile.MaxMessage, in bytes.
	MaxMessage = 16 << 20
	// MaxSessions is the upper limit of Profile.Sessions.
	MaxSessions = 1024

	// standard names the profile of an unknown module.
	standard = "standard"

	// KeyWrapKWP is CKM_AES_KEY_WRAP_KWP of PKCS#11 v3.1: RFC 5649, KWP of SP 800-38F section 6.3.
	KeyWrapKWP = 0x210B
)

//go:embed profiles.yaml
var profileTable []byte

// profiles are read when they are first asked for: each start of a program, and of the module's process, would wait for them.
var profiles = sync.OnceValue(mustProfiles)

func mustProfiles() []*Profile {
	var rows []*Profile
	if err := decode(profileTable, &rows); err != nil {
		panic("hsm: profiles.yaml: " + err.Error())
	}
	for _, p := range rows {
		if err := p.validate(); err != nil {
			panic("hsm: profiles.yaml: " + p.Name + ": " + err.Error())
		}
	}
	return rows
}

func decode(text []byte, into any) error {
	d := yaml.NewDecoder(bytes.NewReader(text), yaml.Strict(), yaml.DisallowUnknownField())
	if err := d.Decode(into); errors.Is(err, io.EOF) {
		return errors.New("it is empty")
	} else if err != nil {
		return errors.New(yaml.FormatError(err, false, true))
	}
	return nil
}

// Builtin returns the profiles that are built in.
func Builtin() []Profile {
	out := make([]Profile, len(profiles()))
	for i, p := range profiles() {
		out[i] = *p
	}
	return out
}

// Named returns a profile that is built in. fault.Malformed names all when there is none.
func Named(name string) (*Profile, error) {
	var names []string
	for _, p := range profiles() {
		if p.Name == name {
			return p, nil
		}
		names = append(names, p.Name)
	}
	return nil, fault.New(fault.Malformed, "hsm.Profile", fmt.Sprintf("no profile is named %q; there are %s, or write a file of your own",
		name, strings.Join(names, ", ")))
}

// Parse reads a profile of somebody's own: the fields of one row of profiles.yaml.
func Parse(text []byte) (*Profile, error) {
	const op = "hsm.Profile"
	var p Profile
	if err := decode(text, &p); err != nil {
		return nil, fault.Wrap(fault.Malformed, op, "the profile cannot be read: "+err.Error(), nil)
	}
	if err := p.validate(); err != nil {
		return nil, fault.Wrap(fault.Malformed, op, "the profile is wrong: "+err.Error(), nil)
	}
	return &p, nil
}

// String returns the profile as Parse reads it.
func (p *Profile) String() string {
	text, err := yaml.MarshalWithOptions(p, yaml.IndentSequence(true))
	if err != nil {
		return err.Error() // it has nothing that cannot be written
	}
	return string(text)
}

func (p *Profile) validate() error {
	var problems []error
	bad := func(format string, a ...any) { problems = append(problems, fmt.Errorf(format, a...)) }
	if p.Name == "" {
		bad("name: is required")
	}
	if p.Keys != "" && p.Keys != KeysFull && p.Keys != KeysDeriveOnly {
		bad("keys: %q is neither full nor derive-only", p.Keys)
	}
	for _, label := range p.Made {
		if label != LabelMaster && label != LabelNode {
			bad("made: %q is neither %s nor %s", label, LabelMaster, LabelNode)
		}
	}
	for group, names := range p.Omit {
		if !slices.Contains([]string{"all", "hmac", "aes", "private", "public"}, group) {
			bad("omit: %q is none of all, hmac, aes, private, public", group)
		}
		for _, name := range names {
			if _, known := Omissible[name]; !known {
				bad("omit: %s is not an attribute that can be left out", name)
			}
			if p.Wraps() && (group == "all" || group == "aes") && slices.Contains(wrapOnlyAttributes, name) {
				bad("omit: %s keeps wrapped keys from being opened in clear; a module without it can only be derive-only", name)
			}
		}
	}
	if p.GCMNonce != "" && p.GCMNonce != NonceFromHSM && p.GCMNonce != "host" {
		bad("gcm_nonce: %q is neither host nor token", p.GCMNonce)
	}
	if p.Trust != "" && p.Trust != TrustMark && p.Trust != TrustReplace {
		bad("trust: %q is neither mark nor replace", p.Trust)
	}
	if p.MaxMessage < 0 || p.MaxMessage > 0 && p.MaxMessage < 1024 {
		bad("max_message: must be at least 1024")
	}
	if p.Sessions < 0 || p.Sessions > MaxSessions {
		bad("sessions: must be 0 to 1024")
	}
	return errors.Join(problems...)
}

// wrapOnlyAttributes are the attributes that let a wrapping key do nothing but wrap and unwrap.
var wrapOnlyAttributes = []string{"CKA_ENCRYPT", "CKA_DECRYPT", "CKA_DERIVE"}

// Omissible are the attributes that a profile may leave out. What keeps a key in its token is not among them.
var Omissible = map[string]uint{
	"CKA_ID": pkcs11.CKA_ID, "CKA_KEY_TYPE": pkcs11.CKA_KEY_TYPE, "CKA_VALUE_LEN": pkcs11.CKA_VALUE_LEN, "CKA_PRIVATE": pkcs11.CKA_PRIVATE,
	"CKA_MODIFIABLE": pkcs11.CKA_MODIFIABLE, "CKA_COPYABLE": pkcs11.CKA_COPYABLE, "CKA_ALLOWED_MECHANISMS": pkcs11.CKA_ALLOWED_MECHANISMS,
	"CKA_ENCRYPT": pkcs11.CKA_ENCRYPT, "CKA_DECRYPT": pkcs11.CKA_DECRYPT, "CKA_VERIFY": pkcs11.CKA_VERIFY,
	"CKA_SIGN_RECOVER": pkcs11.CKA_SIGN_RECOVER, "CKA_VERIFY_RECOVER": pkcs11.CKA_VERIFY_RECOVER,
	"CKA_WRAP": pkcs11.CKA_WRAP, "CKA_UNWRAP": pkcs11.CKA_UNWRAP, "CKA_DERIVE": pkcs11.CKA_DERIVE,
}

// ForManufacturer finds the profile of a module by who made it: the library first, because a proxy is not the token behind it.
func ForManufacturer(makers ...string) *Profile {
	for _, maker := range makers {
		for _, p := range profiles() {
			for _, begin := range p.Makers {
				if strings.HasPrefix(strings.ToLower(maker), strings.ToLower(begin)) {
					return p
				}
			}
		}
	}
	p, err := Named(standard)
	if err != nil {
		panic(err)
	}
	return p
}

// Wraps reports whether tokens of this module have the keys that wrap others.
func (p Profile) Wraps() bool { return p.Keys != KeysDeriveOnly }

// SupportsTransfer reports whether the keys of a cluster can leave such a token for another one.
func (p *Profile) SupportsTransfer() bool { return p.Wraps() && p.Trust != "" }

// CanGenerate reports whether the module can make the key with this label.
func (p *Profile) CanGenerate(label string) bool {
	if strings.HasPrefix(label, LabelNode) {
		label = LabelNode
	}
	if strings.HasPrefix(label, MasterPrefix) { // the profile names generation 1 for every generation
		label = LabelMaster
	}
	return !slices.Contains(p.Made, label)
}

// AllowsReadableSecrets reports whether the module can create a secret whose value can be read.
func (p *Profile) AllowsReadableSecrets() bool { return p.ReadableSecrets == nil || *p.ReadableSecrets }

// KeyWrapMechanism returns the module's number for RFC 5649 key wrap.
func (p *Profile) KeyWrapMechanism() uint {
	if p.KeyWrap == 0 {
		return KeyWrapKWP
	}
	return p.KeyWrap
}

// MessageLimit returns the maximum number of bytes that the module signs or encrypts in one call.
func (p *Profile) MessageLimit() int {
	if p.MaxMessage == 0 || p.MaxMessage > MaxMessage {
		return MaxMessage
	}
	return p.MaxMessage
}

// Group names the objects of a class and type as Omit does.
func Group(class, keyType uint) string {
	switch {
	case class == pkcs11.CKO_PUBLIC_KEY:
		return "public"
	case class == pkcs11.CKO_PRIVATE_KEY:
		return "private"
	case keyType == pkcs11.CKK_AES:
		return "aes"
	default:
		return "hmac"
	}
}

// Adapt returns an attribute of an object as this module has it. ok is false when it is neither sent nor compared.
func (p *Profile) Adapt(group string, a *pkcs11.Attribute) (fitted *pkcs11.Attribute, ok bool) {
	for name, typ := range Omissible {
		if typ == a.Type && (slices.Contains(p.Omit["all"], name) || slices.Contains(p.Omit[group], name)) {
			return nil, false
		}
	}
	switch {
	case a.Type == pkcs11.CKA_KEY_TYPE && group == "hmac" && p.HMACKeyType != 0:
		return pkcs11.NewAttribute(a.Type, p.HMACKeyType), true
	case a.Type == pkcs11.CKA_PRIVATE && group == "public" && p.PrivatePublicKeys:
		return pkcs11.NewAttribute(a.Type, true), true
	case a.Type == pkcs11.CKA_ALLOWED_MECHANISMS:
		kwp, own := p11.EncodeMechanisms(KeyWrapKWP), p11.EncodeMechanisms(p.KeyWrapMechanism())
		return pkcs11.NewAttribute(a.Type, bytes.ReplaceAll(a.Value, kwp, own)), true
	default:
		return a, true
	}
}

// OmitsID reports whether the module may lack CKA_ID.
func (p *Profile) OmitsID() bool {
	for _, names := range p.Omit {
		if slices.Contains(names, "CKA_ID") {
			return true
		}
	}
	return false
}
