package algs

// Name is an algorithm name as it appears in requests, records and ciphertext headers.
type Name string

// Authenticated symmetric encryption algorithms.
const (
	AES128GCM        Name = "AES-128-GCM"
	AES192GCM        Name = "AES-192-GCM"
	AES256GCM        Name = "AES-256-GCM"
	AES128CBC        Name = "AES-128-CBC" // with HMAC-SHA256, encrypt-then-MAC
	AES192CBC        Name = "AES-192-CBC" // with HMAC-SHA256, encrypt-then-MAC
	AES256CBC        Name = "AES-256-CBC" // with HMAC-SHA256, encrypt-then-MAC
	AES128CTR        Name = "AES-128-CTR" // with HMAC-SHA256, encrypt-then-MAC
	AES192CTR        Name = "AES-192-CTR" // with HMAC-SHA256, encrypt-then-MAC
	AES256CTR        Name = "AES-256-CTR" // with HMAC-SHA256, encrypt-then-MAC
	AES128CCM        Name = "AES-128-CCM"
	AES192CCM        Name = "AES-192-CCM"
	AES256CCM        Name = "AES-256-CCM"
	AES256GCMSIV     Name = "AES-256-GCM-SIV"
	ChaCha20Poly1305 Name = "ChaCha20-Poly1305"
	AES256XTS        Name = "AES-256-XTS" // with HMAC-SHA256; only for decrypting imported ciphertexts
)

// Hybrid encryption, with a new encapsulated key for each message.
const (
	AES256GCMMLKEM768        Name = "AES-256-GCM+ML-KEM-768"
	AES256GCMMLKEM1024       Name = "AES-256-GCM+ML-KEM-1024"
	X25519MLKEM768AES256GCM  Name = "X25519MLKEM768+AES-256-GCM" // X-Wing
	P256MLKEM768AES256GCM    Name = "P256MLKEM768+AES-256-GCM"   // the KEM of HPKE MLKEM768-P256
	ChaCha20Poly1305MLKEM768 Name = "ChaCha20-Poly1305+ML-KEM-768"
)

// Hash functions. The SHAKE functions have variable output length.
const (
	SHA224     Name = "SHA-224"
	SHA256     Name = "SHA-256"
	SHA384     Name = "SHA-384"
	SHA512     Name = "SHA-512"
	SHA512_256 Name = "SHA-512/256" //nolint:staticcheck // underscores separate the numbers in the standard name
	SHA3_224   Name = "SHA3-224"    //nolint:staticcheck // underscores separate the numbers in the standard name
	SHA3_256   Name = "SHA3-256"    //nolint:staticcheck // underscores separate the numbers in the standard name
	SHA3_384   Name = "SHA3-384"    //nolint:staticcheck // underscores separate the numbers in the standard name
	SHA3_512   Name = "SHA3-512"    //nolint:staticcheck // underscores separate the numbers in the standard name
	SHAKE128   Name = "SHAKE128"
	SHAKE256   Name = "SHAKE256"
	BLAKE2b256 Name = "BLAKE2b-256"
	BLAKE2b512 Name = "BLAKE2b-512"
)

// Message authentication codes.
const (
	HMACSHA256   Name = "HMAC-SHA256"
	HMACSHA384   Name = "HMAC-SHA384"
	HMACSHA512   Name = "HMAC-SHA512"
	HMACSHA3_256 Name = "HMAC-SHA3-256" //nolint:staticcheck // underscores separate the numbers in the standard name
	HMACSHA3_384 Name = "HMAC-SHA3-384" //nolint:staticcheck // underscores separate the numbers in the standard name
	HMACSHA3_512 Name = "HMAC-SHA3-512" //nolint:staticcheck // underscores separate the numbers in the standard name
	AES128CMAC   Name = "AES-128-CMAC"
	AES256CMAC   Name = "AES-256-CMAC"
	KMAC128      Name = "KMAC128"
	KMAC256      Name = "KMAC256"
)

// Key derivation from secrets and from passwords.
const (
	HKDFSHA256      Name = "HKDF-SHA256"
	HKDFSHA384      Name = "HKDF-SHA384"
	HKDFSHA512      Name = "HKDF-SHA512"
	KBKDFHMACSHA256 Name = "KBKDF-HMAC-SHA256"
	KBKDFHMACSHA384 Name = "KBKDF-HMAC-SHA384"
	KBKDFHMACSHA512 Name = "KBKDF-HMAC-SHA512"
	PBKDF2SHA256    Name = "PBKDF2-SHA256"
	PBKDF2SHA512    Name = "PBKDF2-SHA512"
	Argon2id        Name = "Argon2id"
	Scrypt          Name = "scrypt"
)

// Signatures.
const (
	Ed25519         Name = "Ed25519"
	ECDSAP256       Name = "ECDSA-P256"
	ECDSAP384       Name = "ECDSA-P384"
	ECDSAP521       Name = "ECDSA-P521"
	RSAPSS2048      Name = "RSA-PSS-2048"
	RSAPSS3072      Name = "RSA-PSS-3072"
	RSAPSS4096      Name = "RSA-PSS-4096"
	RSAPKCS12048    Name = "RSA-PKCS1-2048"
	RSAPKCS13072    Name = "RSA-PKCS1-3072"
	RSAPKCS14096    Name = "RSA-PKCS1-4096"
	RSA2048         Name = "RSA-2048" // signs with PSS or PKCS#1 v1.5 padding
	RSA3072         Name = "RSA-3072"
	RSA4096         Name = "RSA-4096"
	MLDSA44         Name = "ML-DSA-44"
	MLDSA65         Name = "ML-DSA-65"
	MLDSA87         Name = "ML-DSA-87"
	SLHDSASHA2128s  Name = "SLH-DSA-SHA2-128s"
	SLHDSASHA2128f  Name = "SLH-DSA-SHA2-128f"
	SLHDSASHA2192s  Name = "SLH-DSA-SHA2-192s"
	SLHDSASHA2192f  Name = "SLH-DSA-SHA2-192f"
	SLHDSASHA2256s  Name = "SLH-DSA-SHA2-256s"
	SLHDSASHA2256f  Name = "SLH-DSA-SHA2-256f"
	SLHDSASHAKE128s Name = "SLH-DSA-SHAKE-128s"
	SLHDSASHAKE128f Name = "SLH-DSA-SHAKE-128f"
	SLHDSASHAKE192s Name = "SLH-DSA-SHAKE-192s"
	SLHDSASHAKE192f Name = "SLH-DSA-SHAKE-192f"
	SLHDSASHAKE256s Name = "SLH-DSA-SHAKE-256s"
	SLHDSASHAKE256f Name = "SLH-DSA-SHAKE-256f"
	Ed25519MLDSA65  Name = "Ed25519+ML-DSA-65" // both signatures must verify
)

// Key encapsulation.
const (
	MLKEM512  Name = "ML-KEM-512"
	MLKEM768  Name = "ML-KEM-768"
	MLKEM1024 Name = "ML-KEM-1024"
	XWing     Name = "X-Wing"
)

// Key agreement.
const (
	X25519   Name = "X25519"
	ECDHP256 Name = "ECDH-P256"
	ECDHP384 Name = "ECDH-P384"
)

// Public-key encryption.
const (
	HPKEX25519AES256GCM        Name = "HPKE-X25519-SHA256-AES256GCM"
	HPKEX25519ChaCha20Poly1305 Name = "HPKE-X25519-SHA256-CHACHA20POLY1305"
	HPKEP256AES128GCM          Name = "HPKE-P256-SHA256-AES128GCM"
	HPKEP256AES256GCM          Name = "HPKE-P256-SHA256-AES256GCM"
	HPKEP384AES256GCM          Name = "HPKE-P384-SHA384-AES256GCM"
	HPKEMLKEM768P256           Name = "HPKE-MLKEM768P256-SHA256-AES256GCM"
	HPKEMLKEM768X25519         Name = "HPKE-MLKEM768X25519-SHA256-AES256GCM"
	ECIESX25519                Name = "ECIES-X25519-AES256GCM"
	ECIESP256                  Name = "ECIES-P256-AES256GCM"
	ECIESP384                  Name = "ECIES-P384-AES256GCM"
	RSAOAEP2048                Name = "RSA-OAEP-2048" // SHA-256
	RSAOAEP3072                Name = "RSA-OAEP-3072"
	RSAOAEP4096                Name = "RSA-OAEP-4096"
)

// Class groups algorithms by purpose. The zero value is invalid.
type Class uint8

// Algorithm classes.
const (
	ClassUnknown Class = iota
	ClassAEAD
	ClassHybrid // encryption of data under an encapsulated key
	ClassHash   // hash and extendable-output functions
	ClassMAC
	ClassKDF      // key derivation from secrets
	ClassPassword // password-based key derivation and password hashing
	ClassSignature
	ClassKEM
	ClassAgreement
	ClassPublicEncryption
)

var classNames = [...]string{
	"unknown", "aead", "hybrid", "hash", "mac", "kdf", "password", "signature", "kem", "agreement", "public-encryption",
}

func (c Class) String() string {
	if int(c) >= len(classNames) {
		return classNames[ClassUnknown]
	}
	return classNames[c]
}

// Runs identifies where an algorithm is implemented: inside the Go Cryptographic Module, outside it, or both. The zero
// value is unknown.
type Runs uint8

// Possible values of the Runs type. The algorithm table describes software keys.
const (
	RunsUnknown Runs = iota
	// RunsModule means that the algorithm runs entirely in the Go Cryptographic Module.
	RunsModule
	// RunsLibrary means that no FIPS validation covers the algorithm's implementation. Either it uses code outside the
	// Go Cryptographic Module (circl, tink-go, pion, x/crypto or other standard library code), or it uses the module in
	// a non-approved way.
	RunsLibrary
	// RunsComposed means that the Go Cryptographic Module provides the primitives and code outside the module combines
	// them.
	RunsComposed
	// RunsHSM means that the HSM computes the algorithm; see Row.InHSM.
	RunsHSM
)

func (r Runs) String() string {
	switch r {
	case RunsModule:
		return "module"
	case RunsLibrary:
		return "library"
	case RunsComposed:
		return "composed"
	case RunsHSM:
		return "token"
	default:
		return "unknown"
	}
}

// Approval is the FIPS approval status of an algorithm, independent of its implementation. The zero value is
// NotApproved.
type Approval uint8

// Values of Approval. ApprovedProcess means approved only for processing protected data, such as decrypting or
// verifying.
const (
	NotApproved Approval = iota
	ApprovedProcess
	Approved
)

func (a Approval) String() string {
	switch a {
	case ApprovedProcess:
		return "process"
	case Approved:
		return "yes"
	default:
		return "no"
	}
}
