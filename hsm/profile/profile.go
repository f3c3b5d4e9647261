// Package profile describes how PKCS#11 modules differ from the standard. The built-in profiles are in
// hsm/profiles.yaml, and an operator can supply a custom one. The package makes no call to a module.
package profile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/pkcs11"
	"go.yaml.in/yaml/v4"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/sys/yamlfile"
	"cryptoserve/hsm/internal/p11"
)

// Profile describes how a PKCS#11 module deviates from the standard and which keys it can hold. The zero value of each
// field means standard PKCS#11 v3.1 behavior.
type Profile struct {
	Name string `yaml:"name"`
	// Module names the product and its versions. Tried describes how the profile was tested, and Sources lists the
	// documents it is based on.
	Module  string   `yaml:"module"`
	Tried   string   `yaml:"tried,omitempty"`
	Sources []string `yaml:"sources,omitempty"`
	// Makers lists prefixes of the manufacturer ID that select this profile automatically. If it is empty, the profile
	// must be selected by name.
	Makers []string `yaml:"makers,omitempty"`

	// Keys is KeysFull (the default) or KeysDeriveOnly.
	Keys Level `yaml:"keys,omitempty"`
	// DeriveOnlyModels lists the token models that are derive-only even if Keys is KeysFull, unless the token
	// already has wrapping keys.
	DeriveOnlyModels []string `yaml:"derive_only_models,omitempty"`
	// Made lists the labels of keys that must be created with the vendor utility because the module cannot generate
	// them.
	Made []string `yaml:"made,omitempty"`
	// Omit lists attributes that are neither set nor checked. The map key is an object group: "all", "hmac", "aes",
	// "private" or "public".
	Omit map[string][]string `yaml:"omit,omitempty"`
	// OmitFalse is like Omit, but applies only where the value is false, which must be the module's default.
	OmitFalse map[string][]string `yaml:"omit_false,omitempty"`
	// Unreadable lists attributes that are set but not checked, because the module cannot report them. It has the
	// groups of Omit.
	Unreadable map[string][]string `yaml:"unreadable,omitempty"`
	// KeyWrap is the module's mechanism number for RFC 5649 key wrap. Zero means CKM_AES_KEY_WRAP_KWP (0x210B).
	KeyWrap uint `yaml:"key_wrap,omitempty"`
	// HMACKeyType is the CKA_KEY_TYPE of HMAC-SHA256 keys. Zero means CKK_GENERIC_SECRET (0x10).
	HMACKeyType uint `yaml:"hmac_key_type,omitempty"`
	// HMACKeyGen is the mechanism that generates HMAC-SHA256 keys. Zero means CKM_GENERIC_SECRET_KEY_GEN (0x350).
	HMACKeyGen uint `yaml:"hmac_key_gen,omitempty"`
	// Exportable means that the vendor utility can back up or copy a key only if it has CKA_EXTRACTABLE. Master keys
	// and resident keys are then generated with that attribute. It applies only to derive-only profiles.
	Exportable bool `yaml:"exportable,omitempty"`
	// Escrow reports whether the module can wrap a master key while generating it, which custodians require on an HSM
	// without key transfer. The default is true.
	Escrow *bool `yaml:"escrow,omitempty"`
	// Unsupported lists the algorithms, such as AES-256-GCM, that are known to fail for HSM-protected keys although the
	// module advertises their mechanisms.
	Unsupported []string `yaml:"unsupported,omitempty"`
	// PublicValueAttribute is a vendor attribute in which C_UnwrapKey requires the public point of an EC private key.
	// Zero means that the module needs none.
	PublicValueAttribute uint `yaml:"public_value_attribute,omitempty"`
	// EdwardsCurveName means that the module identifies Ed25519 by its curve name instead of its OID.
	EdwardsCurveName bool `yaml:"edwards_curve_name,omitempty"`
	// CallTimeout is the default timeout of one PKCS#11 call. Zero means 10 s.
	CallTimeout time.Duration `yaml:"call_timeout,omitempty"`
	// KeygenTimeout is the deadline for generating one key pair. Zero means MaxKeygenTimeout.
	KeygenTimeout time.Duration `yaml:"keygen_timeout,omitempty"`
	// PrivatePublicKeys means that the module requires CKA_PRIVATE on public keys.
	PrivatePublicKeys bool `yaml:"private_public_keys,omitempty"`
	// PublicObjects means that keys are created without CKA_PRIVATE. It is set for connections that do not log in.
	PublicObjects bool `yaml:"-"`
	// SessionKeys reports whether the module supports session objects. The default is true.
	SessionKeys *bool `yaml:"session_keys,omitempty"`
	// ReadableSecrets reports whether the module can create readable secret keys, which key agreement requires. The
	// default is true.
	ReadableSecrets *bool `yaml:"readable_secrets,omitempty"`
	// MaxMessage is the maximum input size of one sign or encrypt call in bytes. Zero means 16 MiB.
	MaxMessage int `yaml:"max_message,omitempty"`
	// GCMNonce is "token" if the module generates AES-GCM nonces itself.
	GCMNonce string `yaml:"gcm_nonce,omitempty"`
	// Trust selects how the security officer sets CKA_TRUSTED on a joining node's public key: "mark" modifies the
	// object, and "replace" replaces it with a trusted copy. If Trust is empty, key transfer between HSMs is not
	// supported.
	Trust string `yaml:"trust,omitempty"`
	// Sessions is the default number of concurrent calls. Zero means hsm.DefaultSessions.
	Sessions int `yaml:"sessions,omitempty"`
	// Parameters is the default pReserved argument of C_Initialize.
	Parameters string `yaml:"parameters,omitempty"`
	// Advice tells the operator how to work around the module's limitations with the vendor's utilities.
	Advice string `yaml:"advice,omitempty"`
	// Backup names the vendor's procedure for backing up the keys. It completes the sentence "back up the HSM ...".
	Backup string `yaml:"backup,omitempty"`
}

// Level describes which keys an HSM can hold.
type Level string

const (
	// KeysFull means that the HSM holds the master key, the node key pair and two wrapping keys.
	KeysFull Level = "full"
	// KeysDeriveOnly means that the HSM has no wrapping keys. HSM-protected keys are stored in the HSM as resident keys,
	// and key import and joining by key transfer are unavailable.
	KeysDeriveOnly Level = "derive-only"
)

// Values of Profile.Trust.
const (
	TrustMark    = "mark"
	TrustReplace = "replace"
)

// HSM key labels. Profile.Made may list LabelMaster and LabelNode.
const (
	// MasterPrefix is the start of every master key label. The generation number follows it.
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
	// MaxKeygenTimeout is the upper limit of Profile.KeygenTimeout.
	MaxKeygenTimeout = 10 * time.Minute

	// standard is the name of the fallback profile for unrecognized modules.
	standard = "standard"

	// KeyWrapKWP is the PKCS#11 v3.1 mechanism CKM_AES_KEY_WRAP_KWP, AES key wrap with padding (RFC 5649, SP 800-38F
	// section 6.3).
	KeyWrapKWP = 0x210B
)

// Table is a list of profiles.
type Table []*Profile

// ParseTable parses and validates a YAML list of profiles.
func ParseTable(text []byte) (Table, error) {
	var rows Table
	if err := decode(text, &rows); err != nil {
		return nil, err
	}
	for _, p := range rows {
		if err := p.validate(); err != nil {
			return nil, fmt.Errorf("%s: %w", p.Name, err)
		}
	}
	return rows, nil
}

var (
	// constantKeys lists the fields that hold a PKCS#11 constant.
	constantKeys = []string{"key_wrap", "hmac_key_type", "hmac_key_gen", "public_value_attribute"}
	// leadingZero matches a number that could be meant as octal, decimal or hex.
	leadingZero = regexp.MustCompile(`^\+?0[\d_]`)
)

func decode(text []byte, into any) error {
	document, err := yamlfile.Parse(text)
	if err != nil {
		return err
	}

	for _, key := range constantKeys {
		if constant, _ := document.Scalar(key); leadingZero.MatchString(constant) {
			return document.Errorf(key, "a leading zero makes a PKCS#11 constant ambiguous; write it in hex, such as 0x210B")
		}
	}

	document.NullIsText = func(string) bool { return false }
	return document.Decode(into)
}

// Named returns the profile with the given name, or fault.Malformed with the list of valid names.
func (t Table) Named(name string) (*Profile, error) {
	var names []string
	for _, p := range t {
		if p.Name == name {
			return p, nil
		}
		names = append(names, p.Name)
	}
	return nil, fault.New(fault.Malformed, "hsm.Profile", fmt.Sprintf("unknown HSM profile %q; use one of %s, or a custom profile file",
		name, strings.Join(names, ", ")))
}

// Parse parses a custom profile, which has the fields of one entry in profiles.yaml.
func Parse(text []byte) (*Profile, error) {
	const op = "hsm.Profile"
	var file customProfile
	if err := decode(text, &file); err != nil {
		return nil, fault.Wrap(fault.Malformed, op, "failed to parse the HSM profile: "+err.Error(), nil)
	}
	p := file.Profile
	p.Advice = cmp.Or(p.Advice, file.FormerAdvice)
	if err := p.validate(); err != nil {
		return nil, fault.Wrap(fault.Malformed, op, "invalid HSM profile: "+err.Error(), nil)
	}
	return &p, nil
}

// String returns the profile as YAML that Parse accepts.
func (p *Profile) String() string {
	var mapping yaml.Node
	if err := mapping.Dump(p, yaml.WithQuotePreference(yaml.QuoteDouble)); err != nil {
		return err.Error() // unreachable: every field can be marshaled
	}

	for pair := range slices.Chunk(mapping.Content, 2) {
		key, value := pair[0], pair[1]
		if number, err := strconv.ParseUint(value.Value, 10, 64); err == nil && slices.Contains(constantKeys, key.Value) {
			value.Value = fmt.Sprintf("0x%X", number)
		}
	}

	text, err := yamlfile.Marshal(&mapping, yaml.WithCompactSeqIndent(false))
	if err != nil {
		return err.Error() // unreachable: every field can be marshaled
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
		bad("keys: %q must be 'full' or 'derive-only'", p.Keys)
	}
	for _, label := range p.Made {
		if label != LabelMaster && label != LabelNode {
			bad("made: %q must be %s or %s", label, LabelMaster, LabelNode)
		}
	}
	problems = append(problems, p.validateAttributes("omit", p.Omit, "omitted")...)
	problems = append(problems, p.validateAttributes("omit_false", p.OmitFalse, "omitted")...)
	problems = append(problems, p.validateAttributes("unreadable", p.Unreadable, "left unchecked")...)
	if p.GCMNonce != "" && p.GCMNonce != NonceFromHSM && p.GCMNonce != "host" {
		bad("gcm_nonce: %q must be 'host' or 'token'", p.GCMNonce)
	}
	if p.Trust != "" && p.Trust != TrustMark && p.Trust != TrustReplace {
		bad("trust: %q must be 'mark' or 'replace'", p.Trust)
	}
	if p.MaxMessage < 0 || p.MaxMessage > 0 && p.MaxMessage < 1024 {
		bad("max_message: must be at least 1024 bytes")
	}
	if p.Sessions < 0 || p.Sessions > MaxSessions {
		bad("sessions: must be 0 to 1024")
	}
	if p.Exportable && p.Wraps() {
		bad("exportable: requires keys: derive-only")
	}
	for _, name := range p.Unsupported {
		if _, known := algs.Lookup(algs.Name(name)); !known {
			bad("unsupported: %q is not an algorithm", name)
		}
	}
	if p.CallTimeout < 0 {
		bad("call_timeout: must not be negative")
	}
	if p.KeygenTimeout < 0 || p.KeygenTimeout > MaxKeygenTimeout {
		bad("keygen_timeout: must be 0 to 10m")
	}
	return errors.Join(problems...)
}

// validateAttributes checks a field that lists attributes by group. effect is what the field does to them.
func (p *Profile) validateAttributes(field string, groups map[string][]string, effect string) (problems []error) {
	bad := func(format string, a ...any) { problems = append(problems, fmt.Errorf(field+": "+format, a...)) }
	for group, names := range groups {
		if !slices.Contains([]string{"all", "hmac", "aes", "private", "public"}, group) {
			bad("%q must be 'all', 'hmac', 'aes', 'private' or 'public'", group)
		}
		for _, name := range names {
			if _, known := Omissible[name]; !known {
				bad("attribute %s cannot be %s", name, effect)
			}
			if p.Wraps() && (group == "all" || group == "aes") && slices.Contains(wrapOnlyAttributes, name) {
				bad("%s is required to prevent decryption of wrapped keys; a module without it must be "+
					"derive-only", name)
			}
		}
	}
	return problems
}

// wrapOnlyAttributes lists the attributes that must be false on a wrapping key, so that the key can only wrap and
// unwrap.
var wrapOnlyAttributes = []string{"CKA_ENCRYPT", "CKA_DECRYPT", "CKA_DERIVE"}

// Omissible lists the attributes that a profile may omit. It excludes those that prevent key extraction.
var Omissible = map[string]uint{
	"CKA_ID": pkcs11.CKA_ID, "CKA_KEY_TYPE": pkcs11.CKA_KEY_TYPE, "CKA_VALUE_LEN": pkcs11.CKA_VALUE_LEN, "CKA_PRIVATE": pkcs11.CKA_PRIVATE,
	"CKA_MODIFIABLE": pkcs11.CKA_MODIFIABLE, "CKA_COPYABLE": pkcs11.CKA_COPYABLE, "CKA_ALLOWED_MECHANISMS": pkcs11.CKA_ALLOWED_MECHANISMS,
	"CKA_ENCRYPT": pkcs11.CKA_ENCRYPT, "CKA_DECRYPT": pkcs11.CKA_DECRYPT, "CKA_VERIFY": pkcs11.CKA_VERIFY,
	"CKA_SIGN_RECOVER": pkcs11.CKA_SIGN_RECOVER, "CKA_VERIFY_RECOVER": pkcs11.CKA_VERIFY_RECOVER,
	"CKA_WRAP": pkcs11.CKA_WRAP, "CKA_UNWRAP": pkcs11.CKA_UNWRAP, "CKA_DERIVE": pkcs11.CKA_DERIVE,
}

// ForManufacturer returns the profile for the first manufacturer ID that matches, or the standard profile. Pass the
// library's manufacturer ID before the token's, because a proxy library behaves differently from the HSM behind it.
func (t Table) ForManufacturer(makers ...string) *Profile {
	for _, maker := range makers {
		for _, p := range t {
			for _, begin := range p.Makers {
				if strings.HasPrefix(strings.ToLower(maker), strings.ToLower(begin)) {
					return p
				}
			}
		}
	}
	p, err := t.Named(standard)
	if err != nil {
		panic(err)
	}
	return p
}

// Wraps reports whether the HSM has wrapping keys.
func (p Profile) Wraps() bool { return p.Keys != KeysDeriveOnly }

// SupportsTransfer reports whether the cluster keys can be transferred to or from the HSM.
func (p *Profile) SupportsTransfer() bool { return p.Wraps() && p.Trust != "" }

// BackupProcedure returns the instruction for backing up the keys without custodians.
func (p *Profile) BackupProcedure() string {
	return "back up the HSM " + cmp.Or(p.Backup, "with the vendor's tool")
}

// CanGenerate reports whether the module can generate the key with this label.
func (p *Profile) CanGenerate(label string) bool {
	if strings.HasPrefix(label, LabelNode) {
		label = LabelNode
	}
	if strings.HasPrefix(label, MasterPrefix) { // cs-master-1 in a profile stands for every master key
		label = LabelMaster
	}
	return !slices.Contains(p.Made, label)
}

// SupportsEscrow reports whether the module can generate a master key as a session object and wrap it.
func (p *Profile) SupportsEscrow() bool {
	return (p.Escrow == nil || *p.Escrow) && (p.SessionKeys == nil || *p.SessionKeys) && p.CanGenerate(LabelMaster)
}

// Supports reports whether an algorithm is absent from Unsupported.
func (p *Profile) Supports(name algs.Name) bool { return !slices.Contains(p.Unsupported, string(name)) }

// Mechanism returns the module's number for a standard mechanism.
func (p *Profile) Mechanism(standard uint) uint {
	switch standard {
	case KeyWrapKWP:
		return p.KeyWrapMechanism()
	case pkcs11.CKM_GENERIC_SECRET_KEY_GEN:
		return cmp.Or(p.HMACKeyGen, standard)
	default:
		return standard
	}
}

// MechanismSet converts the module's mechanism list to a set. If the list has the vendor's mechanism for generating
// HMAC keys, the set also has the standard mechanism that it replaces.
func (p *Profile) MechanismSet(list []uint) map[uint]bool {
	set := make(map[uint]bool, len(list))
	for _, m := range list {
		set[m] = true
	}
	if p.HMACKeyGen != 0 && set[p.HMACKeyGen] {
		set[pkcs11.CKM_GENERIC_SECRET_KEY_GEN] = true
	}
	return set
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

// Group returns the key of Profile.Omit ("public", "private", "aes" or "hmac") that applies to an object of the given
// class and key type.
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

// Adapt translates an attribute for this module. ok is false if the attribute is omitted.
func (p *Profile) Adapt(group string, a *pkcs11.Attribute) (fitted *pkcs11.Attribute, ok bool) {
	switch {
	case lists(p.Omit, group, a.Type), lists(p.OmitFalse, group, a.Type) && bytes.Equal(a.Value, []byte{0}):
		return nil, false
	case a.Type == pkcs11.CKA_KEY_TYPE && group == "hmac" && p.HMACKeyType != 0:
		return pkcs11.NewAttribute(a.Type, p.HMACKeyType), true
	case a.Type == pkcs11.CKA_PRIVATE && p.PublicObjects:
		return pkcs11.NewAttribute(a.Type, false), true
	case a.Type == pkcs11.CKA_PRIVATE && group == "public" && p.PrivatePublicKeys:
		return pkcs11.NewAttribute(a.Type, true), true
	case a.Type == pkcs11.CKA_EC_PARAMS && p.EdwardsCurveName && string(a.Value) == ed25519OID:
		return pkcs11.NewAttribute(a.Type, ed25519Name), true
	case a.Type == pkcs11.CKA_ALLOWED_MECHANISMS:
		kwp, own := p11.EncodeMechanisms(KeyWrapKWP), p11.EncodeMechanisms(p.KeyWrapMechanism())
		return pkcs11.NewAttribute(a.Type, bytes.ReplaceAll(a.Value, kwp, own)), true
	default:
		return a, true
	}
}

// CanRead reports whether the module is expected to report an attribute that it was sent.
func (p *Profile) CanRead(group string, attribute uint) bool {
	return !lists(p.Unreadable, group, attribute)
}

// lists reports whether Omit or Unreadable names an attribute for a group.
func lists(groups map[string][]string, group string, attribute uint) bool {
	named := func(name string) bool { return Omissible[name] == attribute }
	return slices.ContainsFunc(groups["all"], named) || slices.ContainsFunc(groups[group], named)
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
