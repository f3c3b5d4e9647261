package certfile

import (
	"bytes"
	"crypto"
	"crypto/fips140"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/smallstep/pkcs7"
	"software.sslmate.com/src/go-pkcs12"
)

// Errors that callers can test for with errors.Is.
var (
	ErrNoCertificate = errors.New("the file contains no PEM certificate, and no certificate in DER, PKCS#7 or PKCS#12")
	ErrNoKey         = errors.New("the file contains no RSA, ECDSA or Ed25519 private key")
	ErrEncryptedKey  = errors.New("the private key is encrypted")
	ErrPassword      = errors.New("the PKCS#12 password is missing or incorrect")
	ErrMalformed     = errors.New("cannot be parsed")
	ErrNotPublic     = errors.New("private keys and PKCS#12 files are not accepted here")
)

var errKeyAlgorithm = fmt.Errorf("%w: it is not an RSA, ECDSA or Ed25519 key in PKCS#8, PKCS#1 or SEC 1", ErrMalformed)

const convertPKCS12 = "convert the file to PEM with 'openssl pkcs12 -in FILE -nodes -out FILE.pem' " +
	"(add -nokeys if only the certificates are needed, and -legacy for an old file)"

// Password returns the password of an encrypted file. It is called only if the empty password does not open the file.
type Password func() (string, error)

// File is the content of a certificate or key file.
type File struct {
	Certificates []*x509.Certificate // in file order, without duplicates
	Key          crypto.Signer       // the first private key; nil if there is none

	encryptedKey bool
}

// Parse returns the certificates and the private key in data. password may be nil. The error names every PEM block
// that cannot be parsed, and the File then holds the content of the other blocks.
func Parse(data []byte, password Password) (File, error) {
	p := parser{password: password}
	err := p.parse(data)
	return p.File, err
}

// Certificates is like Parse, but returns only the certificates and fails if there are none.
func Certificates(data []byte, password Password) ([]*x509.Certificate, error) {
	f, err := Parse(data, password)
	if err == nil && len(f.Certificates) == 0 {
		err = Explain(ErrNoCertificate, data, CertificateContent)
	}
	return f.Certificates, err
}

// PublicCertificates is like Certificates, for input from the network. It rejects private keys, and it rejects PKCS#12
// without opening it, because the sender chooses the cost of the key derivation.
func PublicCertificates(data []byte) ([]*x509.Certificate, error) {
	p := parser{public: true}
	switch err := p.parse(data); {
	case err != nil:
		return nil, err
	case p.Key != nil || p.encryptedKey:
		return nil, fmt.Errorf("%w%s", ErrNotPublic, Hint(data, CertificateContent))
	case len(p.Certificates) == 0:
		return nil, Explain(ErrNoCertificate, data, CertificateContent)
	}
	return p.Certificates, nil
}

// Key returns the private key in data.
func Key(data []byte, password Password) (crypto.Signer, error) {
	switch f, err := Parse(data, password); {
	case f.Key != nil:
		return f.Key, nil
	case err != nil:
		return nil, err
	case f.encryptedKey && password != nil:
		der, err := PKCS8(data, password)
		if err != nil {
			return nil, err
		}
		defer clear(der)
		return Key(der, nil)
	case f.encryptedKey:
		return nil, EncryptedKeyError(data)
	}
	return nil, Explain(ErrNoKey, data, PrivateKeyContent)
}

// EncryptedKeyError returns ErrEncryptedKey with the command that decrypts data, for a caller that takes no password.
func EncryptedKeyError(data []byte) error {
	switch Detect(data) {
	case formatOpenSSH:
		return fmt.Errorf(`%w; decrypt a copy of this OpenSSH key with 'ssh-keygen -p -N "" -f COPY'`, ErrEncryptedKey)
	case formatPKCS12:
		return fmt.Errorf("%w; %s", ErrEncryptedKey, convertPKCS12)
	}
	return fmt.Errorf("%w; decrypt it with 'openssl pkey -in FILE -out KEY.pem'", ErrEncryptedKey)
}

// EncodePEM returns certificates in PEM.
func EncodePEM(certificates ...*x509.Certificate) (text []byte) {
	for _, c := range certificates {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	return text
}

type parser struct {
	File
	password Password
	public   bool
	// wantRequests makes the parser collect signing requests, which it otherwise skips or rejects.
	wantRequests bool
	requests     []*x509.CertificateRequest
}

// boundary matches a PEM boundary anywhere in a line, so that files joined without a line break are read in full.
var boundary = regexp.MustCompile(`-----(BEGIN|END) ([A-Z0-9 #]+)-----`)

// readLabel matches the labels of the PEM blocks that can hold certificates or private keys. Other blocks, such as
// CRLs, signing requests and EC parameters, are ignored.
var readLabel = regexp.MustCompile(`(CERTIFICATE|CERTIFICATE CHAIN|PRIVATE KEY|CMS)$|PKCS ?#?(7|12)`)

func (p *parser) parse(data []byte) error {
	if isBinary(data) {
		return subject("the binary content", p.parseDER(data))
	}

	text := asText(data)
	if !boundary.Match(text) {
		if der, err := decodeBase64(text); err == nil && isBinary(der) {
			defer clear(der)
			return subject("the base64 content", p.parseDER(der))
		}
		return nil
	}

	return eachBlock(text, func(label string) bool {
		return readLabel.MatchString(label) || p.wantRequests && strings.HasSuffix(label, "REQUEST")
	}, p.parseBlock)
}

// isBinary reports whether data is a binary container, which may be damaged.
func isBinary(data []byte) bool {
	longSequence := len(data) > 1 && data[0] == sequenceTag && data[1] >= 0x80 // not valid UTF-8
	return longSequence || detectBinary(data) != nil
}

// eachBlock visits the PEM blocks with a wanted label. The error names every damaged or rejected block.
func eachBlock(text []byte, wanted func(label string) bool, visit func(label string, body []byte) error) error {
	marks := boundary.FindAllSubmatchIndex(text, -1)
	marks = slices.DeleteFunc(marks, func(m []int) bool { return commentedOut(text[:m[0]]) })
	var problems []error
	for i := 0; i < len(marks); i++ {
		begins := func(m []int) bool { return text[m[2]] == 'B' }
		mark := marks[i]
		label := string(text[mark[4]:mark[5]])
		var err error
		switch {
		case !wanted(label):
		case !begins(mark):
			err = fmt.Errorf("%w: its BEGIN line is missing or damaged; copy the file again", ErrMalformed)
		case i+1 == len(marks) || begins(marks[i+1]):
			err = fmt.Errorf("%w: its END line is missing or damaged; copy the file again", ErrMalformed)
		default:
			i++
			err = visit(label, text[mark[1]:marks[i][0]])
		}
		if err != nil {
			line := 1 + bytes.Count(text[:mark[0]], []byte("\n"))
			problems = append(problems, subject(fmt.Sprintf("the %s block at line %d", label, line), err))
		}
	}
	return errors.Join(problems...)
}

// commentedOut reports whether the text before a PEM boundary ends with "#". Operators disable a CA that way, and other
// PEM readers then ignore its block.
func commentedOut(before []byte) bool {
	return bytes.HasSuffix(bytes.TrimRight(before, " \t"), []byte("#"))
}

// subject names the part of the input that an ErrMalformed refers to.
func subject(part string, err error) error {
	if errors.Is(err, ErrMalformed) {
		return fmt.Errorf("%s %w", part, err)
	}
	return err
}

func (p *parser) parseBlock(label string, body []byte) error {
	if label == "ENCRYPTED PRIVATE KEY" || bytes.Contains(body, []byte("DEK-Info:")) {
		p.encryptedKey = true
		return nil
	}
	der, err := decodeBase64(body)
	if err != nil {
		return fmt.Errorf("%w: it is not valid base64; copy the file again", ErrMalformed)
	}
	defer clear(der)
	switch {
	case label == "TRUSTED CERTIFICATE":
		// Ignoring the trust settings that follow the certificate could trust a CA that they reject.
		return fmt.Errorf("%w: it has OpenSSL trust settings; remove them with 'openssl x509 -in FILE'", ErrMalformed)
	case strings.HasSuffix(label, "PRIVATE KEY") && !detectBinary(der).has(PrivateKeyContent):
		return errKeyAlgorithm
	}
	return p.parseDER(der)
}

// decodeBase64 decodes base64 that may contain any whitespace and zero-width characters.
func decodeBase64(text []byte) ([]byte, error) {
	compact := bytes.Map(func(r rune) rune {
		if unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) {
			return -1
		}
		return r
	}, text)
	defer clear(compact)
	return base64.StdEncoding.AppendDecode(nil, compact)
}

// pkcs12Version is the first element of a PKCS#12 file (RFC 7292 section 4).
var pkcs12Version = []byte{asn1.TagInteger, 1, 3}

// parseDER adds the content of a binary container. It does not retain der.
func (p *parser) parseDER(der []byte) error {
	if key := parseKey(der); key != nil {
		if p.Key == nil {
			p.Key = key
		}
		return nil
	}
	var certificates []*x509.Certificate
	var err error
	switch f := detectBinary(der); {
	case f == formatPKCS12:
		return p.parsePKCS12(der)
	case f == formatOpenSSH:
		return p.parseOpenSSH(der)
	case f == formatEncrypted:
		p.encryptedKey = true
		return nil
	case f != nil && f.convert != "":
		return fmt.Errorf("%w%s", ErrMalformed, f.hint(f.convert))
	case f.has(PrivateKeyContent):
		return errKeyAlgorithm
	case f.has(PublicKeyContent | otherContent):
		return fmt.Errorf("%w%s", ErrMalformed, f.hint("check that this is the right file"))
	case bytes.HasPrefix(firstElement(der), []byte{asn1.TagOID}): // content type (RFC 2315 section 7)
		var signed *pkcs7.PKCS7
		if signed, err = pkcs7.Parse(bytes.Clone(der)); err != nil {
			return fmt.Errorf("%w as PKCS#7: %w; %s", ErrMalformed, err, advice(err))
		}
		certificates = signed.Certificates
	case p.wantRequests:
		return p.parseRequest(der)
	default:
		if certificates, err = x509.ParseCertificates(bytes.Clone(der)); err != nil {
			if f == formatRequest {
				return fmt.Errorf("%w%s", ErrMalformed, f.hint("use the certificate issued for it"))
			}
			return fmt.Errorf("%w: %w; %s", ErrMalformed, err, advice(err))
		}
	}
	if len(certificates) == 0 {
		return fmt.Errorf("%w: it is empty; export the certificate again", ErrMalformed)
	}
	p.add(certificates...)
	return nil
}

// firstElement skips the tag and length of the outer ASN.1 value, which may have an indefinite length.
func firstElement(der []byte) []byte {
	if len(der) < 2 {
		return nil
	}
	header := 2
	if der[1] > 0x80 {
		header += int(der[1] & 0x7f)
	}
	return der[min(header, len(der)):]
}

// advice returns the fix for an error of the X.509 parser, which has no error types.
func advice(err error) string {
	if strings.Contains(err.Error(), "negative serial number") {
		return "RFC 5280 requires a positive serial number, so have the certificate reissued, or set " +
			"GODEBUG=x509negativeserial=1 for every Go program that uses it"
	}
	return "export the certificate again"
}

func (p *parser) parsePKCS12(der []byte) error {
	if p.public {
		return fmt.Errorf("%w; extract the certificates with 'openssl pkcs12 -in FILE -nokeys'", ErrNotPublic)
	}
	err := tryPasswords(p.password, func(attempt string) error {
		err := p.openPKCS12(der, attempt)
		if err != nil && !errors.Is(err, pkcs12.ErrIncorrectPassword) {
			return fmt.Errorf("%w as PKCS#12: %w; %s", ErrMalformed, err, convertPKCS12)
		}
		return err
	})
	switch {
	case !errors.Is(err, pkcs12.ErrIncorrectPassword):
		return err
	case p.password == nil:
		return fmt.Errorf("%w; %s", ErrPassword, convertPKCS12)
	}
	return ErrPassword
}

// tryPasswords calls open with the empty password and then with the user's, while it returns
// pkcs12.ErrIncorrectPassword.
func tryPasswords(password Password, open func(attempt string) error) error {
	if err := open(""); !errors.Is(err, pkcs12.ErrIncorrectPassword) || password == nil {
		return err
	}
	text, err := password()
	if err != nil {
		return err
	}
	// Editors add whitespace, and a file, unlike an HSM, does not limit the number of attempts.
	for _, attempt := range slices.Compact([]string{text, strings.TrimSpace(text)}) {
		if err = open(attempt); !errors.Is(err, pkcs12.ErrIncorrectPassword) {
			break
		}
	}
	return err
}

// openPKCS12 reads either a private key with its chain or a Java trust store.
func (p *parser) openPKCS12(der []byte, password string) error {
	if fips140.Enforced() { // Go would panic on SHA-1, which most such files use
		return errors.New("PKCS#12 is not available under GODEBUG=fips140=only")
	}
	der = bytes.Clone(der) // certificates that are stored unencrypted refer to it
	key, first, rest, err := pkcs12.DecodeChain(der, password)
	if err != nil {
		trusted, notTrustStore := pkcs12.DecodeTrustStore(der, password)
		if notTrustStore != nil {
			return err
		}
		p.add(trusted...)
		return nil
	}
	if p.Key == nil {
		p.Key, _ = key.(crypto.Signer) // nil for key agreement keys
	}
	p.add(first)
	p.add(rest...)
	return nil
}

func (p *parser) add(certificates ...*x509.Certificate) {
	for _, c := range certificates {
		if !slices.ContainsFunc(p.Certificates, c.Equal) {
			p.Certificates = append(p.Certificates, c)
		}
	}
}

func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		signer, _ := key.(crypto.Signer) // nil for key agreement keys
		return signer
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	return nil
}
