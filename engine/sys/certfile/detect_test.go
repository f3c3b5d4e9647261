package certfile

import (
	"bytes"
	"crypto/sha512"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

// containers returns files from OpenSSL 3.0, ssh-keygen, keytool and puttygen. Those whose names start alike hold the
// same key, and the password is "secret".
func containers(t testing.TB) (files map[string][]byte) {
	if err := json.Unmarshal(must(os.ReadFile("testdata/containers.json")), &files); err != nil {
		t.Fatal(err)
	}
	return files
}

var containerFormats = map[string]*Format{
	"ec.der": formatPKCS8, "ec.compressed.pem": formatPKCS8, "ec.hybrid.pem": formatPKCS8, "ec.bundle.pem": formatPKCS8,
	"ec.trad.der": formatSEC1, "rsa.trad.der": formatPKCS1, "ec.enc.der": formatEncrypted, "ec.trad-enc.pem": formatPEMKey,
	"ec.openssh": formatOpenSSH, "ec.openssh-enc": formatOpenSSH, "rsa.openssh": formatOpenSSH, "ed.openssh": formatOpenSSH,
	"ec.p12": formatPKCS12, "ec.cer": formatX509, "ec.p7b": formatPKCS7, "ec.csr.der": formatRequest,
	"ec.pub.pem": formatSPKI, "ec.pub.der": formatSPKI, "rsa.pub1.pem": formatPKCS1Public,
	"ec.ssh.pub": formatSSHPublic, "ed.openssh.pub": formatSSHPublic, "ed.rfc4716": formatRFC4716,
	"ec.jks": formatJKS, "ec.jceks": formatJCEKS, "ec.ppk": formatPuTTY, "rsa.sshcom": formatSSHCom,
	"rsa.pvk": formatPVK, "rsa.blob": formatPrivateBlob, "rsa.pub.blob": formatPublicBlob, "dsa.pem": formatDSA,
	"ec.explicit.pem": formatExplicitCurve, "ec.explicit-sec1.pem": formatExplicitCurve, "ec.salted": formatSalted,
	"ec.compressed.pub.pem": formatIrregularPublic, "ec.ssh-cert.pub": formatSSHCertificate, "params.pem": formatParameters,
}

// savedForms returns a file as it is, and as Windows saves text or as binary data is pasted.
func savedForms(data []byte) [][]byte {
	if detectBinary(data) != nil {
		return [][]byte{data, base64.StdEncoding.AppendEncode(nil, data)}
	}

	crlf := bytes.ReplaceAll(data, []byte("\n"), []byte("\r\n"))
	utf16 := must(unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(crlf))
	return [][]byte{data, append([]byte("\ufeff"), crlf...), utf16}
}

// publicKeyReaders return the SubjectPublicKeyInfo of what each reader finds.
var publicKeyReaders = map[Content]func([]byte) ([]byte, error){
	PublicKeyContent: PublicKey,
	PrivateKeyContent: func(data []byte) ([]byte, error) {
		key, err := Key(data, password("secret"))
		if err != nil {
			return nil, err
		}
		return x509.MarshalPKIXPublicKey(key.Public())
	},
	CertificateContent: func(data []byte) ([]byte, error) {
		certificates, err := Certificates(data, password("secret"))
		if err != nil {
			return nil, err
		}
		return certificates[0].RawSubjectPublicKeyInfo, nil
	},
}

func TestEveryReaderReadsOrNamesEveryContainer(t *testing.T) {
	files := containers(t)
	publicKeys := map[string][]byte{
		"ec": files["ec.pub.der"], "rsa": files["rsa.pub.der"], "ed": must(PublicKey(files["ed.openssh.pub"])),
	}

	for name, f := range containerFormats {
		kind, _, _ := strings.Cut(name, ".")
		for form, data := range savedForms(files[name]) {
			if got := Detect(data); got != f {
				t.Errorf("%s, form %d: detected %v, want %s", name, form, got, f.Name)
			}

			for want, read := range publicKeyReaders {
				got, err := read(data)
				relevant := detectFor(data, want)
				readable := relevant.has(want) && relevant.convert == ""

				if readable && !bytes.Equal(got, publicKeys[kind]) {
					t.Errorf("%s, form %d, content %d: got another key, or %v", name, form, want, err)
				}
				if !readable && !strings.Contains(fmt.Sprint(err), relevant.Name+"; ") {
					t.Errorf("%s, form %d, content %d: got %v, want the format and advice", name, form, want, err)
				}
			}
		}
	}
}

func TestPKCS8OfContainers(t *testing.T) {
	files := containers(t)
	for _, name := range []string{"ec.compressed.pem", "ec.hybrid.pem", "ec.openssh", "ec.openssh-enc"} {
		if got, err := PKCS8(files[name], password("secret")); !bytes.Equal(got, files["ec.der"]) {
			t.Errorf("%s: got another encoding, or %v", name, err)
		}
	}

	for name, want := range map[string]string{
		"ec.jceks": "keytool -importkeystore", "ec.ppk": "puttygen", "rsa.pvk": "-inform PVK", "aes.p12": "secret keys",
		"ec.openssh-gcm": "-Z aes256-ctr", "ec.explicit-sec1.pem": "named_curve", "ec.cer": "X.509 certificate",
	} {
		if _, err := PKCS8(files[name], password("secret")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestPointOfAnotherKeyIsNotRepaired(t *testing.T) {
	key, _ := pem.Decode(containers(t)["ec.compressed.pem"])
	key.Bytes[len(key.Bytes)-33] ^= 1 // the parity

	if !bytes.Equal(UncompressPoint(key.Bytes), key.Bytes) {
		t.Error("the key was re-encoded, which hides the mismatch")
	}
}

func TestOpenSSHErrors(t *testing.T) {
	files := containers(t)
	for _, p := range []Password{nil, password(""), password("wrong")} {
		if _, err := PKCS8(files["ec.openssh-enc"], p); !errors.Is(err, ErrKeyPassword) {
			t.Errorf("got %v, want ErrKeyPassword", err)
		}
	}
	if _, err := Key(files["ec.openssh-enc"], nil); !strings.Contains(fmt.Sprint(err), "ssh-keygen -p") {
		t.Errorf("got %v, want the command that decrypts the key", err)
	}

	key, _ := pem.Decode(files["ed.openssh"])
	public := must(Ed25519PublicKey(string(files["ed.rfc4716"])))
	key.Bytes[bytes.LastIndex(key.Bytes, public)-1] ^= 1 // the seed
	if _, err := PKCS8(pem.EncodeToMemory(key), nil); !errors.Is(err, ErrMalformed) {
		t.Errorf("damaged seed: got %v, want ErrMalformed", err)
	}
}

func TestPublicKeyUsesAllInput(t *testing.T) {
	files := containers(t)
	for _, names := range [][2]string{
		{"ec.pub.pem", "rsa.pub1.pem"}, {"ec.pub.pem", "ec.openssh"}, {"ec.ssh.pub", "ed.openssh.pub"},
	} {
		if _, err := PublicKey(slices.Concat(files[names[0]], files[names[1]])); !errors.Is(err, errSeveralPublicKeys) {
			t.Errorf("%v: got %v, want %v", names, err, errSeveralPublicKeys)
		}
	}
}

func TestHasCertificates(t *testing.T) {
	files := containers(t)
	for name, want := range map[string]bool{"ec.p12": true, "ec.bundle.pem": true, "ec.nocerts.p12": false, "ec.der": false} {
		if got := HasCertificates(files[name]); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestStrictHint(t *testing.T) {
	files := containers(t)
	if hint := StrictHint(files["ec.der"], PrivateKeyContent); hint != "" {
		t.Errorf("got %q for the expected encoding", hint)
	}
	if hint := StrictHint(files["ec.trad.der"], PrivateKeyContent); !strings.Contains(hint, "-topk8") {
		t.Errorf("got %q, want the conversion to PKCS#8", hint)
	}
}

func TestRawKeysAreNotContainers(t *testing.T) {
	var key [sha512.Size]byte
	for range 2000 {
		key = sha512.Sum512(key[:])
		key[0] = sequenceTag
		if f := Detect(key[:]); f != nil {
			t.Fatalf("%x was detected as %s", key, f.Name)
		}
	}
}

func FuzzDetect(f *testing.F) {
	for _, data := range containers(f) {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		before := bytes.Clone(data)
		HasCertificates(data)
		UncompressPoint(data)
		_, _ = PublicKey(data)

		if Detect(data) == nil && StrictHint(data, PrivateKeyContent) != "" {
			t.Error("an unknown format has a hint")
		}
		if !bytes.Equal(data, before) {
			t.Error("the input was modified")
		}
	})
}
