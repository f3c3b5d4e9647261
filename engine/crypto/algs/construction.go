package algs

import "strings"

// construction is the cipher and mode of a ClassAEAD or ClassHybrid algorithm.
type construction struct{ cipher, mode string }

// Cipher and mode names used in policies.
const (
	CipherAES      = "AES"
	CipherChaCha20 = "ChaCha20"

	ModeGCM      = "gcm"
	ModeGCMSIV   = "gcm-siv"
	ModeCCM      = "ccm"
	ModeCBC      = "cbc"
	ModeCTR      = "ctr"
	ModeXTS      = "xts"
	ModePoly1305 = "poly1305"
)

var constructions = map[Name]construction{
	AES128GCM:        {CipherAES, ModeGCM},
	AES192GCM:        {CipherAES, ModeGCM},
	AES256GCM:        {CipherAES, ModeGCM},
	AES128CBC:        {CipherAES, ModeCBC},
	AES192CBC:        {CipherAES, ModeCBC},
	AES256CBC:        {CipherAES, ModeCBC},
	AES128CTR:        {CipherAES, ModeCTR},
	AES192CTR:        {CipherAES, ModeCTR},
	AES256CTR:        {CipherAES, ModeCTR},
	AES128CCM:        {CipherAES, ModeCCM},
	AES192CCM:        {CipherAES, ModeCCM},
	AES256CCM:        {CipherAES, ModeCCM},
	AES256GCMSIV:     {CipherAES, ModeGCMSIV},
	ChaCha20Poly1305: {CipherChaCha20, ModePoly1305},
	AES256XTS:        {CipherAES, ModeXTS},

	AES256GCMMLKEM768:        {CipherAES, ModeGCM},
	AES256GCMMLKEM1024:       {CipherAES, ModeGCM},
	X25519MLKEM768AES256GCM:  {CipherAES, ModeGCM},
	P256MLKEM768AES256GCM:    {CipherAES, ModeGCM},
	ChaCha20Poly1305MLKEM768: {CipherChaCha20, ModePoly1305},
}

// Cipher returns the data cipher, such as AES. It is empty unless the class is ClassAEAD or ClassHybrid.
func (r Row) Cipher() string { return constructions[r.Name].cipher }

// Mode returns the cipher mode, such as gcm. It is empty if Cipher is empty.
func (r Row) Mode() string { return constructions[r.Name].mode }

// ParseCipher returns the canonical spelling of a cipher name, ignoring case. It does not recognize ciphers that are
// used only by decrypt-only algorithms (Row.ReadOnly).
func ParseCipher(s string) (string, bool) { return canonicalValue(s, Row.Cipher) }

// ParseCipherMode is like ParseCipher for a cipher mode.
func ParseCipherMode(s string) (string, bool) { return canonicalValue(s, Row.Mode) }

func canonicalValue(s string, of func(Row) string) (string, bool) {
	for _, r := range rows {
		if name := of(r); !r.ReadOnly && name != "" && strings.EqualFold(name, s) {
			return name, true
		}
	}
	return "", false
}
