package certfile

import (
	"bytes"
	"fmt"
	"slices"
)

// Content is what a format holds, or what a caller expects.
type Content uint8

// Kinds of content. A keystore holds more than one.
const (
	PrivateKeyContent Content = 1 << iota
	PublicKeyContent
	CertificateContent
	RequestContent
	JWKSContent // no format holds it
	otherContent

	keystoreContent = PrivateKeyContent | CertificateContent
)

// Format is a container for keys or certificates.
type Format struct {
	Name string // with its article, such as "a PKCS#12 file"

	holds   Content
	convert string // how to get a readable file; empty if this package reads the format
}

// legacyProviders enables RC2, RC4 and DES in OpenSSL 3.
const legacyProviders = "-provider legacy -provider default"

const (
	viaKeytool = "convert it with 'keytool -importkeystore -srckeystore FILE -destkeystore FILE.p12 -deststoretype PKCS12'"
	viaPuTTY   = "convert it with 'puttygen FILE -O private-openssh -o KEY'"
	viaWindows = "export it from Windows again, as PFX for a private key or otherwise as a certificate"
)

// Formats that this package reads.
var (
	formatPKCS8       = &Format{Name: "a PKCS#8 private key", holds: PrivateKeyContent}
	formatPKCS1       = &Format{Name: "a PKCS#1 private key", holds: PrivateKeyContent}
	formatSEC1        = &Format{Name: "a SEC 1 private key", holds: PrivateKeyContent}
	formatEncrypted   = &Format{Name: "an encrypted PKCS#8 private key", holds: PrivateKeyContent}
	formatPEMKey      = &Format{Name: "a private key in PEM", holds: PrivateKeyContent}
	formatOpenSSH     = &Format{Name: "an OpenSSH private key", holds: PrivateKeyContent}
	formatPKCS12      = &Format{Name: "a PKCS#12 file", holds: keystoreContent}
	formatSPKI        = &Format{Name: "a public key (SubjectPublicKeyInfo)", holds: PublicKeyContent}
	formatPKCS1Public = &Format{Name: "a PKCS#1 public key", holds: PublicKeyContent}
	formatSSHPublic   = &Format{Name: "an OpenSSH public key", holds: PublicKeyContent}
	formatRFC4716     = &Format{Name: "an SSH public key (RFC 4716)", holds: PublicKeyContent}
	formatX509        = &Format{Name: "an X.509 certificate", holds: CertificateContent}
	formatPKCS7       = &Format{Name: "a PKCS#7 certificate bundle", holds: CertificateContent}
	formatRequest     = &Format{Name: "a certificate signing request", holds: RequestContent}
)

// Formats that this package only names.
var (
	formatJKS    = &Format{"a Java keystore (JKS)", keystoreContent, viaKeytool}
	formatJCEKS  = &Format{"a Java keystore (JCEKS)", keystoreContent, viaKeytool}
	formatPuTTY  = &Format{"a PuTTY private key", PrivateKeyContent, viaPuTTY}
	formatSSHCom = &Format{"an ssh.com private key", PrivateKeyContent, viaPuTTY}
	formatCNG    = &Format{"a Windows CNG key blob", PrivateKeyContent | PublicKeyContent, viaWindows}
	formatXML    = &Format{"a .NET XML key", PrivateKeyContent | PublicKeyContent, viaWindows}
	formatSST    = &Format{"a Windows certificate store (SST)", CertificateContent, "export it from Windows again, as P7B"}
	formatDSA    = &Format{"a DSA private key", PrivateKeyContent, "DSA is not supported, so generate a new key"}

	formatPVK = &Format{"a Windows PVK private key", PrivateKeyContent,
		"convert it with 'openssl rsa -inform PVK -in FILE -out KEY.pem " + legacyProviders + "'"}
	formatPrivateBlob = &Format{"a Windows private key blob (MSBLOB)", PrivateKeyContent,
		"convert it with 'openssl rsa -inform MSBLOB -in FILE -out KEY.pem'"}
	formatPublicBlob = &Format{"a Windows public key blob (MSBLOB)", PublicKeyContent,
		"convert it with 'openssl rsa -pubin -inform MSBLOB -in FILE -out PUBLIC.pem'"}
	formatExplicitCurve = &Format{"a private key with explicit curve parameters", PrivateKeyContent,
		"convert it with 'openssl pkey -in FILE -ec_param_enc named_curve -out KEY.pem'"}
	formatIrregularPublic = &Format{"a public key with a compressed point or explicit curve parameters", PublicKeyContent,
		"convert it with 'openssl pkey -pubin -in FILE -ec_conv_form uncompressed -ec_param_enc named_curve -out PUBLIC.pem'"}
	formatSalted = &Format{"the output of 'openssl enc'", keystoreContent,
		"decrypt it with 'openssl enc -d' and the options that encrypted it"}

	formatSSHCertificate = &Format{Name: "an OpenSSH certificate", holds: otherContent}
	formatCRL            = &Format{Name: "a certificate revocation list", holds: otherContent}
	formatParameters     = &Format{Name: "a set of algorithm parameters", holds: otherContent}
	formatOpenPGP        = &Format{Name: "an OpenPGP file", holds: otherContent}
)

func (f *Format) has(c Content) bool { return f != nil && f.holds&c != 0 }

// advice returns the next step toward the wanted content, or "" if there is none.
func (f *Format) advice(want Content) string {
	switch {
	case f.has(want):
		return f.convert
	case want == PublicKeyContent:
		return f.publicKeyAdvice()
	case want == PrivateKeyContent:
		return "supply the private key instead"
	case want == CertificateContent:
		return "supply the X.509 certificate instead"
	case want == JWKSContent:
		return "supply the document at the issuer's jwks_uri instead"
	case want == RequestContent:
		return "create a request with 'openssl req -new -key KEY.pem'"
	}
	return ""
}

func (f *Format) publicKeyAdvice() string {
	const extract = "extract the public key with "
	switch {
	case f == formatOpenSSH:
		return extract + "'ssh-keygen -y -f FILE'"
	case f == formatPuTTY, f == formatSSHCom:
		return extract + "'puttygen FILE -L'"
	case f == formatX509:
		return extract + "'openssl x509 -in FILE -pubkey -noout'"
	case f == formatRequest:
		return extract + "'openssl req -in FILE -pubkey -noout' (add -inform DER for a binary file)"
	case f == formatPKCS7:
		return convertPKCS7
	case f.convert != "":
		return f.convert
	case f.has(PrivateKeyContent):
		return extract + "'openssl pkey -in FILE -pubout'"
	}
	return "supply the public key instead"
}

const convertPKCS7 = "extract the certificates with 'openssl pkcs7 -in FILE -print_certs' (add -inform DER for a binary file)"

func (f *Format) hint(advice string) string {
	if advice == "" {
		return "; it is " + f.Name
	}
	return "; it is " + f.Name + "; " + advice
}

// Hint returns a suffix for the message that rejects data, with its format and the next step. It is empty if the format
// is unknown, or if this package reads the wanted content from it.
func Hint(data []byte, want Content) string {
	f := detectFor(data, want)
	readable := f.has(want) && f.convert == ""
	if f == nil || readable {
		return ""
	}
	return f.hint(f.advice(want))
}

// StrictHint is like Hint for an API field with one encoding: DER for a key, and PEM for certificates and requests.
func StrictHint(data []byte, want Content) string {
	f := detectFor(data, want)
	if hint := Hint(data, want); f == nil || hint != "" {
		return hint
	}

	switch binary := detectBinary(data); {
	case binary == formatPKCS8, binary == formatSPKI:
		return ""
	case f == formatOpenSSH, f == formatSSHPublic, f == formatRFC4716:
		return f.hint("import it with the CLI, which converts it")
	case want == PrivateKeyContent:
		return f.hint("convert it to DER with 'openssl pkcs8 -topk8 -nocrypt -in FILE -outform DER -out KEY.der'")
	case want == PublicKeyContent:
		return f.hint("convert it to DER with 'openssl pkey -pubin -in FILE -outform DER -out PUBLIC.der'")
	case f == formatPKCS7:
		return f.hint(convertPKCS7)
	case f == formatPKCS12:
		return f.hint(convertPKCS12)
	case bytes.Contains(data, []byte("-----BEGIN ")):
		return ""
	case f == formatRequest:
		return f.hint("convert the binary file to PEM with 'openssl req -inform DER -in FILE'")
	}
	return f.hint("convert the binary file to PEM with 'openssl x509 -in FILE'")
}

// Explain adds the format of data and the next step to err, which reports that data lacks the wanted content.
func Explain(err error, data []byte, want Content) error {
	if hint := Hint(data, want); hint != "" {
		return fmt.Errorf("%w%s", err, hint)
	}
	if f := detectFor(data, want); f != nil {
		return fmt.Errorf("%w; it looks like %s, but is damaged or has an unsupported algorithm", err, f.Name)
	}
	return err
}

// IsPlainKey reports whether der is an unencrypted key of the wanted kind in one of the standard DER encodings.
func IsPlainKey(der []byte, want Content) bool {
	f := detectBinary(der)
	return f.has(want) && slices.Contains([]*Format{formatPKCS8, formatPKCS1, formatSEC1, formatSPKI, formatPKCS1Public}, f)
}
