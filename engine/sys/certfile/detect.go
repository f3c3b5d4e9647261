package certfile

import (
	"bytes"
	"encoding/asn1"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"cryptoserve/engine/sys/userfile"
)

// Detect returns the format of data, or nil if it is no known container. Among several PEM blocks, it prefers a private
// key. It examines only the structure and does no cryptography, so it is safe for input from the network.
func Detect(data []byte) *Format { return detectFor(data, PrivateKeyContent) }

// HasPrivateKey reports whether data may hold a private key, even a damaged one, and so must not be sent or displayed.
func HasPrivateKey(data []byte) bool {
	return bytes.Contains(asText(data), []byte("PRIVATE KEY")) || Detect(data).has(PrivateKeyContent)
}

// HasCertificates reports whether a file that holds a private key also holds certificates.
func HasCertificates(data []byte) bool {
	found := false
	eachContainer(data, func(f *Format, der []byte) {
		if f == formatPKCS12 {
			found = found || slices.ContainsFunc(safeBags(der), bag.holdsCertificates)
		} else if f.has(CertificateContent) {
			found = true
		}
	})
	return found
}

// detectFor returns the first format in data that has the wanted content, or else the first that is of any use.
func detectFor(data []byte, want Content) (best *Format) {
	eachContainer(data, func(f *Format, _ []byte) {
		firstWanted := f.has(want) && !best.has(want)
		if best == nil || best.has(otherContent) || firstWanted {
			best = f
		}
	})
	return best
}

// maxDetectedText bounds the time that detection spends on text.
const maxDetectedText = 128 << 10

// eachContainer visits the known containers in data. der is the binary content, if any, and is valid during the visit.
func eachContainer(data []byte, visit func(f *Format, der []byte)) {
	found := func(f *Format, der []byte) bool {
		if f != nil {
			visit(f, der)
		}
		return f != nil
	}
	if found(detectBinary(data), data) {
		return
	}

	text := asText(data)
	text = text[:min(len(text), maxDetectedText)]
	if boundary.Match(text) {
		// The readers report damaged blocks.
		_ = eachBlock(text, func(string) bool { return true }, func(label string, body []byte) error {
			der, _ := decodeBase64(body) // a block with headers is detected by its label
			defer clear(der)

			found(detectBlock(label, der), der)
			return nil
		})
		return
	}

	if found(detectText(text), nil) || !utf8.Valid(text) {
		return
	}

	der, err := decodeBase64(text)
	defer clear(der)
	if err == nil {
		found(detectBinary(der), der)
	}
}

// asText converts data to UTF-8 if it can. Comments around a key may be in a legacy code page.
func asText(data []byte) []byte {
	text, err := userfile.Text(data)
	if err != nil {
		return data
	}

	return bytes.ReplaceAll(text, []byte("\u00a0"), []byte(" ")) // encoding/pem would silently skip such a block
}

func detectBlock(label string, der []byte) *Format {
	switch f := detectBinary(der); {
	case strings.HasSuffix(label, "PARAMETERS"): // those of Diffie-Hellman have the structure of a PKCS#1 public key
		return formatParameters
	case f != nil:
		return f
	case strings.HasPrefix(label, "PGP "):
		return formatOpenPGP
	case strings.HasSuffix(label, "PRIVATE KEY"):
		return formatPEMKey
	}
	return nil
}

// sshPublicLine matches the type and the base64 of a key in a .pub, authorized_keys or known_hosts file.
var sshPublicLine = regexp.MustCompile(`(?m)^[^#\n]*?\b(?:ssh|ecdsa-sha2)-[\w@.-]+[\t\p{Zs}]+(AAAA[\w+/=]+)`)

func detectText(text []byte) *Format {
	contains := func(s string) bool { return bytes.Contains(text, []byte(s)) }
	switch {
	case contains("PuTTY-User-Key-File-"):
		return formatPuTTY
	case contains("BEGIN SSH2 ENCRYPTED PRIVATE KEY"):
		return formatSSHCom
	case contains("BEGIN SSH2 PUBLIC KEY"):
		return formatRFC4716
	case contains("<RSAKeyValue"):
		return formatXML
	case contains("-cert-v01@openssh.com AAAA"):
		return formatSSHCertificate
	case sshPublicLine.Match(text):
		return formatSSHPublic
	}
	return nil
}

// magicNumbers have at least four bytes, so a random key matches none in practice.
var magicNumbers = map[string]*Format{
	"openssh-key-v1\x00":   formatOpenSSH,
	"\xfe\xed\xfe\xed":     formatJKS,
	"\xce\xce\xce\xce\x00": formatJCEKS,
	"\x1e\xf1\xb5\xb0":     formatPVK,
	"\x07\x02\x00\x00\x00": formatPrivateBlob,
	"\x06\x02\x00\x00\x00": formatPublicBlob,
	"\x00\x00\x00\x00CERT": formatSST,
	"Salted__":             formatSalted,
}

// cngHeader matches the magic number of a CNG blob and the small 32-bit length that follows it.
var cngHeader = regexp.MustCompile(`(?s)^(RSA[123]|EC[KS][1-6])..\x00\x00`)

// The DER encodings of id-signedData (RFC 2315 section 14) and id-ecPublicKey (RFC 5480 section 2.1.1).
const (
	derSignedData  = "\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07\x02"
	derECPublicKey = "\x06\x07\x2a\x86\x48\xce\x3d\x02\x01"
)

const sequenceTag = 0x30

// rawKeyBytes is the size of an X25519 or AES-256 key, which can start with any bytes. Key containers are longer.
const rawKeyBytes = 32

func detectBinary(data []byte) *Format {
	if len(data) == rawKeyBytes {
		return nil
	}

	for magic, f := range magicNumbers {
		if bytes.HasPrefix(data, []byte(magic)) {
			return f
		}
	}

	// PKCS#7 and PKCS#12 may be BER, so only their first element is examined.
	switch first := firstElement(data); {
	case cngHeader.Match(data):
		return formatCNG
	case len(first) == 0 || data[0] != sequenceTag:
		return nil
	case bytes.HasPrefix(first, pkcs12Version):
		return formatPKCS12
	case bytes.HasPrefix(first, []byte(derSignedData)):
		return formatPKCS7
	}
	return detectDER(data)
}

func detectDER(der []byte) *Format {
	shape, fields := shapeOf(der)
	starts := func(prefix string) bool { return strings.HasPrefix(shape, prefix) }

	switch {
	case starts("ISO") && hasExplicitCurve(fields[1]):
		return formatExplicitCurve
	case starts("ISO"):
		return formatPKCS8
	case starts("IO0") && bytes.HasPrefix(fields[2].Bytes, []byte{sequenceTag}):
		return formatExplicitCurve
	case starts("IO"):
		return formatSEC1
	case starts("IIIIIIIII"):
		return formatPKCS1
	case shape == "IIIIII":
		return formatDSA
	case shape == "II":
		return formatPKCS1Public
	case shape == "SO":
		return formatEncrypted
	case shape == "SB":
		return detectSPKI(fields[0], fields[1])
	case shape == "SSB":
		return detectSigned(fields[0])
	}
	return nil
}

func hasExplicitCurve(algorithm asn1.RawValue) bool {
	return bytes.HasPrefix(algorithm.Bytes, append([]byte(derECPublicKey), sequenceTag))
}

func detectSPKI(algorithm, key asn1.RawValue) *Format {
	isEC := bytes.HasPrefix(algorithm.Bytes, []byte(derECPublicKey))
	compressed := isEC && !bytes.HasPrefix(key.Bytes, []byte{0, 4}) // no unused bits, then SEC 1 section 2.3.3
	if compressed || hasExplicitCurve(algorithm) {
		return formatIrregularPublic
	}
	return formatSPKI
}

func detectSigned(content asn1.RawValue) *Format {
	switch shape, _ := shapeOf(content.FullBytes); {
	case strings.Contains(shape, "ISSSSS"):
		return formatX509
	case strings.Contains(shape, "SST"):
		return formatCRL
	case strings.HasPrefix(shape, "ISS"):
		return formatRequest
	}
	return nil
}

var shapeLetters = map[byte]byte{
	asn1.TagInteger: 'I', asn1.TagBitString: 'B', asn1.TagOctetString: 'O', sequenceTag: 'S',
	asn1.TagUTCTime: 'T', asn1.TagGeneralizedTime: 'T', 0xa0: '0',
}

// shapeOf returns the first fields of a DER SEQUENCE, which alias der, and one of shapeLetters or a zero byte for each.
func shapeOf(der []byte) (shape string, fields []asn1.RawValue) {
	const maxFields = 10

	var outer asn1.RawValue
	if !unmarshal(der, &outer) {
		return "", nil
	}

	var letters []byte
	for rest := outer.Bytes; len(rest) > 0 && len(fields) < maxFields; {
		var field asn1.RawValue
		if !unmarshal(rest, &field) {
			return "", nil
		}

		letters = append(letters, shapeLetters[rest[0]])
		fields = append(fields, field)
		rest = rest[len(field.FullBytes):]
	}
	return string(letters), fields
}
