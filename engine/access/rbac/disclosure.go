package rbac

// Disclosure is what a successful action reveals about the data that a context's keys protect. A proof that a subject did
// not read a value must account for each of its actions that discloses something.
type Disclosure uint8

// Disclosure values.
const (
	NoDisclosure Disclosure = iota
	// DisclosesPlaintext returns the plaintext of a ciphertext, whose fingerprint is recorded.
	DisclosesPlaintext
	// Rewraps returns another ciphertext of the same plaintext. Both fingerprints are recorded.
	Rewraps
	// DisclosesKey returns a key with which the caller can decrypt locally, or lets it use one freely. No fingerprint
	// names what it decrypts.
	DisclosesKey
)

// disclosures has a row for every crypto.*, transit.* and kmip.* action. No other action returns keys or decrypts with them.
var disclosures = map[Action]Disclosure{
	Decrypt:       DisclosesPlaintext,
	DecryptBatch:  DisclosesPlaintext,
	DecryptStream: DisclosesPlaintext,
	KeyDecrypt:    DisclosesPlaintext,
	Decapsulate:   DisclosesPlaintext,
	// These generate a secret, and return it along with its ciphertext.
	DataKey:     DisclosesPlaintext,
	Encapsulate: DisclosesPlaintext,

	Rewrap:      Rewraps,
	RewrapBatch: Rewraps,

	MessageKey:     DisclosesKey,
	OpenMessageKey: DisclosesKey,
	Agree:          DisclosesKey,

	// A KMIP key has no context, but its ciphertexts look like those of a named key.
	KMIPGet:     DisclosesKey,
	KMIPDecrypt: DisclosesKey,
	KMIPEncrypt: DisclosesKey, // in GCM, encryption with the caller's IV also decrypts

	Encrypt:        NoDisclosure,
	EncryptBatch:   NoDisclosure,
	EncryptStream:  NoDisclosure,
	KeyEncrypt:     NoDisclosure,
	DataKeyWrapped: NoDisclosure,
	Sign:           NoDisclosure,
	Verify:         NoDisclosure,
	MAC:            NoDisclosure,
	MACBatch:       NoDisclosure,
	VerifyMAC:      NoDisclosure,

	Hash:           NoDisclosure,
	DeriveKey:      NoDisclosure,
	Random:         NoDisclosure,
	HashPassword:   NoDisclosure,
	VerifyPassword: NoDisclosure,

	CreateTransitKey:    NoDisclosure,
	RotateTransitKey:    NoDisclosure,
	ConfigureTransitKey: NoDisclosure,
	TrimTransitKey:      NoDisclosure,
	DeleteTransitKey:    NoDisclosure,
	ReadTransitKey:      NoDisclosure,
	ListTransitKeys:     NoDisclosure,

	KMIPDescribe: NoDisclosure,
	KMIPLocate:   NoDisclosure,
	KMIPCreate:   NoDisclosure,
	KMIPRegister: NoDisclosure,
	KMIPRekey:    NoDisclosure,
	KMIPUpdate:   NoDisclosure,
	KMIPActivate: NoDisclosure,
	KMIPRevoke:   NoDisclosure,
	KMIPDestroy:  NoDisclosure,
}

// Disclosure returns what the action reveals if it succeeds.
func (a Action) Disclosure() Disclosure { return disclosures[a] }
