package envelope

// FingerprintBytes is the length of a ciphertext's fingerprint.
const FingerprintBytes = 8

// Fingerprint returns the last bytes of a binary ciphertext that is not a stream, by which the audit log identifies it.
// In every format, they are part of the authentication tag or of an RSA ciphertext, so no other value decrypts.
func Fingerprint(ciphertext []byte) (f [FingerprintBytes]byte) {
	copy(f[:], ciphertext[max(len(ciphertext)-FingerprintBytes, 0):])
	return f
}

// StreamFingerprint returns the fingerprint of a stream: the last bytes of its key commitment. The end of a stream
// cannot identify it, because a node releases plaintext before it has read the end.
func (f *Frame) StreamFingerprint() [FingerprintBytes]byte { return Fingerprint(f.Commitment[:]) }
