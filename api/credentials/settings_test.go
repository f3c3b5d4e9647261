package credentials

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io/fs"
	"math/big"
	"os"
	"strings"
	"testing"
	"unicode/utf16"
)

// sharedCases is api/testdata/credentials.json, which the Python SDK's tests also run.
type sharedCases struct {
	Files []struct {
		Name, Text, Encoding, Credential string
		Invalid                          bool
	}
	Directory  map[string]json.RawMessage
	Precedence []struct {
		Name, Error  string
		Options, Env map[string]string
		Login        *Session
		Want         struct {
			Server, Credential string
			CA                 []string
		}
	}
}

// loadSharedCases returns the cases and the certificates that replace their $CA_NAME placeholders.
func loadSharedCases(t testing.TB) (cases sharedCases, certificates map[string][]byte) {
	t.Helper()
	text, err := os.ReadFile("../testdata/credentials.json")
	if err != nil {
		t.Fatal(err)
	}
	certificates = map[string][]byte{}
	for _, name := range []string{"CA_OPTION", "CA_ENV", "CA_FILE", "CA_LOGIN"} {
		public, private, err := ed25519.GenerateKey(nil)
		if err != nil {
			t.Fatal(err)
		}
		template := &x509.Certificate{SerialNumber: big.NewInt(1)}
		der, err := x509.CreateCertificate(nil, template, template, public, private)
		if err != nil {
			t.Fatal(err)
		}
		certificates[name] = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
		text = bytes.ReplaceAll(text, []byte("$"+name), bytes.ReplaceAll(certificates[name], []byte("\n"), []byte(`\n`)))
	}
	if err := json.Unmarshal(text, &cases); err != nil || len(cases.Files) == 0 || len(cases.Precedence) == 0 {
		t.Fatalf("no cases: %v", err)
	}
	return cases, certificates
}

func encodeText(text, encoding string) (data []byte) {
	var order binary.ByteOrder = binary.LittleEndian
	if strings.HasSuffix(encoding, "-be") {
		order = binary.BigEndian
	}
	var units any = []byte(text)
	if strings.HasPrefix(encoding, "utf-16") {
		units = utf16.Encode([]rune(text))
	} else if strings.HasPrefix(encoding, "utf-32") {
		units = []rune(text)
	}
	data, _ = binary.Append(nil, order, units) // slices of integers always encode
	return data
}

func describeCredential(s Settings) string {
	switch {
	case s.App == nil:
		return "token " + s.Token
	case s.App.ClientKey != nil:
		return s.App.ClientKey.String()
	case s.App.RefreshToken != "":
		return "refresh token " + s.App.RefreshToken
	default:
		return "token " + s.App.AccessToken
	}
}

func TestSharedFileCases(t *testing.T) {
	cases, _ := loadSharedCases(t)
	for _, c := range cases.Files {
		app, err := ParseApp("app.json", encodeText(c.Text, c.Encoding))
		if c.Invalid {
			if _, ok := errors.AsType[*FormatError](err); !ok || strings.Contains(err.Error(), "s3cret") {
				t.Errorf("%s: got %v, want a FormatError without the content", c.Name, err)
			}
		} else if got := describeCredential(Settings{App: app}); err != nil || got != c.Credential {
			t.Errorf("%s: got %q, %v; want %q", c.Name, got, err, c.Credential)
		}
	}
}

func TestSharedPrecedenceCases(t *testing.T) {
	cases, certificates := loadSharedCases(t)
	read := func(path string) ([]byte, error) {
		content, ok := cases.Directory[path]
		if !ok {
			return nil, &fs.PathError{Op: "open", Path: path, Err: fs.ErrNotExist}
		}
		var text string
		if json.Unmarshal(content, &text) == nil {
			return []byte(text), nil
		}
		return bytes.Clone(content), nil
	}
	for _, c := range cases.Precedence {
		s, err := Resolve(Options{
			Server: c.Options["server"], CAFile: c.Options["ca"], TokenFile: c.Options["token_file"],
			Getenv: func(name string) string { return c.Env[name] }, ReadFile: read, PreferTokenFile: true,
		})
		if err != nil || c.Error != "" {
			if !errors.Is(err, fs.ErrNotExist) || c.Error == "" || !strings.Contains(err.Error(), c.Error) {
				t.Errorf("%s: got error %v, want %q", c.Name, err, c.Error)
			}
			continue
		}
		s.UseSession(c.Login)
		var ca []byte
		for _, name := range c.Want.CA {
			ca = append(ca, certificates[name]...)
		}
		if s.Server != c.Want.Server || describeCredential(s) != c.Want.Credential || !bytes.Equal(s.CA, ca) {
			t.Errorf("%s: got %s, %s, CA %s; want %+v", c.Name, s.Server, describeCredential(s), s.CASource, c.Want)
		}
	}
}

func TestCLIPrefersTheTokenVariable(t *testing.T) {
	env := map[string]string{"CRYPTOSERVE_TOKEN": " variable\n", "CRYPTOSERVE_TOKEN_FILE": "missing.json"}
	s, err := Resolve(Options{Getenv: func(name string) string { return env[name] }, ReadFile: ReadFile})
	if err != nil || s.Token != "variable" {
		t.Errorf("got %q, %v, want the token from the environment variable", s.Token, err)
	}
}

func TestCredentialInPlaceOfPathIsNotQuoted(t *testing.T) {
	for _, secret := range []string{"eyJs3cret.a.b", "cs_session_s3cret", `{"refresh_token":"s3cret"}`} {
		_, err := Resolve(Options{TokenFile: secret, Getenv: func(string) string { return "" }, ReadFile: ReadFile})
		if _, ok := errors.AsType[*TokenFileError](err); !ok || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("got %v, want a TokenFileError without the secret", err)
		}
	}
}

func FuzzParseApp(f *testing.F) {
	cases, _ := loadSharedCases(f)
	for _, c := range cases.Files {
		f.Add(encodeText(c.Text, c.Encoding))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		app, err := ParseApp("app.json", data)
		if err == nil && app.ClientKey == nil && app.AccessToken == "" && app.RefreshToken == "" {
			t.Error("accepted a file without a credential")
		}
	})
}
