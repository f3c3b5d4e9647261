package certfile

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/des" // #nosec G502 -- only decrypts; 'openssl req' encrypts keys with it
	"crypto/fips140"
	"crypto/pbkdf2"
	"crypto/sha1" // #nosec G505 -- the default of PBKDF2
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"hash"
	"regexp"
	"slices"

	"golang.org/x/crypto/scrypt"
	"software.sslmate.com/src/go-pkcs12"
)

// ErrKeyPassword means that a private key cannot be decrypted.
var ErrKeyPassword = errors.New("the private key is encrypted, and the password is missing or incorrect")

var errKeyCipher = errors.New("the private key is damaged or its encryption is not supported; convert it with " +
	"'openssl pkcs8 -topk8 -v2 aes256 -in FILE -out KEY.pem " + legacyProviders + "'")

var errSecretKeystore = errors.New("the file is a Java keystore (PKCS#12) with secret keys and no private key; keytool " +
	"cannot export them, so write the result of KeyStore.getKey(...).getEncoded() to a file")

// decryptKey returns the key that decrypt yields, as PKCS#8. These formats have no integrity check, so a result that is
// not a key means that the password is wrong.
func decryptKey(password Password, decrypt func(password string) ([]byte, error)) (key []byte, err error) {
	if fips140.Enforced() { // Go would panic on MD5 and SHA-1
		return nil, errors.New("encrypted key files are not available under GODEBUG=fips140=only")
	}
	err = tryPasswords(password, func(attempt string) error {
		der, err := decrypt(attempt)
		defer clear(der)
		if err != nil {
			return err
		}

		key, err = plainPKCS8(der)
		switch {
		case err == nil:
			return nil
		case detectBinary(der) != nil:
			return Explain(errors.New("the decrypted private key cannot be used"), der, PrivateKeyContent)
		}
		return pkcs12.ErrIncorrectPassword
	})
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		return nil, ErrKeyPassword
	}
	return key, err
}

// legacyHeader matches the headers of a PEM block that is encrypted as in RFC 1423.
var legacyHeader = regexp.MustCompile(`(?s)^.*DEK-Info:\s*([\w-]+,[[:xdigit:]]+)`)

func decryptLegacyPEM(dekInfo string, data []byte, password string) ([]byte, error) {
	block := &pem.Block{Headers: map[string]string{"DEK-Info": dekInfo}, Bytes: data}
	der, err := x509.DecryptPEMBlock(block, []byte(password)) //nolint:staticcheck // a local file is no padding oracle
	if err != nil && !errors.Is(err, x509.IncorrectPasswordError) {
		return nil, errKeyCipher
	}
	return der, nil
}

// encryptedKey is an EncryptedPrivateKeyInfo (RFC 5958 section 3).
type encryptedKey struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// The algorithms of PBES2 (RFC 8018 appendix C, RFC 7914 section 7), by object identifier.
const (
	idPBES2  = "1.2.840.113549.1.5.13"
	idPBKDF2 = "1.2.840.113549.1.5.12"
	idScrypt = "1.3.6.1.4.1.11591.4.11"
)

var (
	pbkdf2Hashes = map[string]func() hash.Hash{
		"": sha1.New, "1.2.840.113549.2.7": sha1.New, "1.2.840.113549.2.8": sha256.New224,
		"1.2.840.113549.2.9": sha256.New, "1.2.840.113549.2.10": sha512.New384, "1.2.840.113549.2.11": sha512.New,
	}
	cbcCiphers = map[string]struct {
		keyBytes int
		newBlock func(key []byte) (cipher.Block, error)
	}{
		"2.16.840.1.101.3.4.1.2": {16, aes.NewCipher}, "2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
		"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher}, "1.2.840.113549.3.7": {24, des.NewTripleDESCipher},
	}
)

// decrypt applies PBES2 (RFC 8018 section 6.2). It leaves the padding, which follows the key's DER.
func (k encryptedKey) decrypt(password string) ([]byte, error) {
	var params struct{ KDF, Cipher pkix.AlgorithmIdentifier }
	if k.Algorithm.Algorithm.String() != idPBES2 || !unmarshal(k.Algorithm.Parameters.FullBytes, &params) {
		return nil, errKeyCipher
	}
	scheme, ok := cbcCiphers[params.Cipher.Algorithm.String()]
	if !ok {
		return nil, errKeyCipher
	}
	key, err := deriveKey(params.KDF, password, scheme.keyBytes)
	if err != nil {
		return nil, errKeyCipher
	}
	defer clear(key)
	iv := params.Cipher.Parameters.Bytes
	block, err := scheme.newBlock(key)
	if err != nil || len(iv) != block.BlockSize() || len(k.Data)%block.BlockSize() != 0 {
		return nil, errKeyCipher
	}
	der := make([]byte, len(k.Data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(der, k.Data)
	return der, nil
}

// maxKDFCost limits PBKDF2's iterations and scrypt's N*r*p, so that a damaged file takes at most seconds and 1 GiB.
const maxKDFCost = 1 << 23

func deriveKey(kdf pkix.AlgorithmIdentifier, password string, length int) ([]byte, error) {
	var p struct {
		Salt       []byte
		Iterations int
		KeyLength  int                      `asn1:"optional"`
		PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
	}
	var s struct {
		Salt    []byte
		N, R, P int
	}
	switch id, params := kdf.Algorithm.String(), kdf.Parameters.FullBytes; {
	case id == idPBKDF2 && unmarshal(params, &p) && p.Iterations <= maxKDFCost:
		if prf := pbkdf2Hashes[p.PRF.Algorithm.String()]; prf != nil {
			return pbkdf2.Key(prf, password, p.Salt, p.Iterations, length)
		}
	case id == idScrypt && unmarshal(params, &s) && min(s.R, s.P) > 0 && s.N <= maxKDFCost/s.R/s.P:
		return scrypt.Key([]byte(password), s.Salt, s.N, s.R, s.P, length)
	}
	return nil, errKeyCipher
}

func decryptPKCS12(der []byte, password string) ([]byte, error) {
	key, _, _, err := pkcs12.DecodeChain(der, password)
	switch {
	case err == nil:
		return x509.MarshalPKCS8PrivateKey(key)
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return nil, err
	}
	// The library reads neither a key without a certificate nor an algorithm that package x509 lacks.
	keys := shroudedKeys(der)
	if len(keys) > 1 {
		return nil, errSeveralKeys
	}
	if len(keys) == 1 && keys[0].Algorithm.Algorithm.String() == idPBES2 {
		return keys[0].decrypt(password)
	}
	if len(keys) == 0 && slices.ContainsFunc(safeBags(der), bag.holdsSecret) {
		return nil, errSecretKeystore
	}
	return nil, fmt.Errorf("the file %w as PKCS#12: %w; %s", ErrMalformed, err, convertPKCS12)
}

// bag is a ContentInfo or a SafeBag (RFC 7292 section 4).
type bag struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue `asn1:"tag:0,explicit"`
}

// children returns the content of an unencrypted ContentInfo.
func (b bag) children() (list []bag) {
	var content []byte
	if !unmarshal(b.Value.Bytes, &content) || !unmarshal(content, &list) {
		return nil
	}
	return list
}

// The types of a bag (RFC 7292 sections 4.1 and 4.2).
const (
	idEncryptedData  = "1.2.840.113549.1.7.6"
	idShroudedKeyBag = "1.2.840.113549.1.12.10.1.2"
	idCertificateBag = "1.2.840.113549.1.12.10.1.3"
	idSecretBag      = "1.2.840.113549.1.12.10.1.5" // #nosec G101 -- an object identifier
)

// holdsCertificates needs no password: OpenSSL, Java and Windows put only certificates into an encrypted ContentInfo.
func (b bag) holdsCertificates() bool {
	return b.Type.String() == idCertificateBag || b.Type.String() == idEncryptedData
}

func (b bag) holdsSecret() bool { return b.Type.String() == idSecretBag }

// safeBags returns each ContentInfo of a PKCS#12 file, and each SafeBag in the unencrypted ones.
func safeBags(der []byte) (bags []bag) {
	var pfx struct {
		Version int
		Safes   bag
	}
	if !unmarshal(der, &pfx) {
		return nil
	}

	for _, safe := range pfx.Safes.children() {
		bags = append(bags, safe)
		bags = append(bags, safe.children()...)
	}
	return bags
}

// shroudedKeys returns the encrypted keys of a PKCS#12 file.
func shroudedKeys(der []byte) (keys []encryptedKey) {
	for _, b := range safeBags(der) {
		var key encryptedKey
		if b.Type.String() == idShroudedKeyBag && unmarshal(b.Value.Bytes, &key) {
			keys = append(keys, key)
		}
	}
	return keys
}
