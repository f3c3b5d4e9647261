package credentials

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// Options holds the connection settings that a caller received as flags or arguments, and its environment.
type Options struct {
	Server, CAFile, TokenFile string
	// TokenFileOption is the name of the flag or argument that sets TokenFile, for error messages.
	TokenFileOption string
	// OwnCA and OwnToken are set if the caller already has its trusted CAs or its credential, so that Resolve must not
	// select them.
	OwnCA, OwnToken bool
	// PreferTokenFile puts $CRYPTOSERVE_TOKEN_FILE before $CRYPTOSERVE_TOKEN. The SDKs set it, so that a token that was
	// exported for the CLI does not replace an application's identity.
	PreferTokenFile bool
	// Getenv looks up an environment variable.
	Getenv func(name string) string
	// ReadFile reads the CA file and the token file.
	ReadFile func(path string) ([]byte, error)
	// ParseCA converts the CA file to PEM certificates. If it is nil, the file must be PEM or DER.
	ParseCA func(data []byte) ([]byte, error)
}

// Settings holds the server, the trusted CAs and the credential that a client uses. The CLI and the SDKs fill each of
// them from the first source that provides it: a flag or argument, the environment, the token file, the saved login.
// api/testdata/credentials.json has the test cases for all languages.
type Settings struct {
	Server   string // comma-separated base URLs; empty if no source names one
	CA       []byte // PEM; nil means the system roots
	CASource string // origin of CA, for error messages
	// Learned holds the other addresses of the cluster if Server comes from the saved login; see Session.Learned.
	Learned []string
	// Token is the value of $CRYPTOSERVE_TOKEN, if that variable is the selected credential.
	Token string
	// TokenFile is the path of the selected token file, and App is its content.
	TokenFile string
	App       *App

	explicitCA bool // saved CAs do not apply
}

// TokenFileError reports a token file that cannot be read or parsed.
type TokenFileError struct {
	Option string // the flag, argument or environment variable that names the file
	Err    error
}

func (e *TokenFileError) Error() string {
	return fmt.Sprintf("failed to read the file given in %s: %v", e.Option, e.Err)
}

func (e *TokenFileError) Unwrap() error { return e.Err }

// Resolve applies the options, the environment and the token file that they name. The caller then applies the saved
// login with UseSession. If the error is a *TokenFileError, the result is valid for unauthenticated requests.
func Resolve(o Options) (Settings, error) {
	getenv := func(name string) string { return strings.TrimSpace(o.Getenv(name)) }
	s := Settings{Server: cmp.Or(o.Server, getenv("CRYPTOSERVE_SERVER")), explicitCA: o.OwnCA}
	if path := cmp.Or(o.CAFile, getenv("CRYPTOSERVE_CA")); path != "" && !o.OwnCA {
		if s.CASource = path; o.CAFile == "" {
			s.CASource += " from CRYPTOSERVE_CA"
		}
		data, err := o.ReadFile(path)
		if err != nil {
			return s, fmt.Errorf("failed to read the CA file %s: %w", s.CASource, withoutPath(err))
		}
		if s.explicitCA = true; o.ParseCA == nil {
			s.CA = parseCAFile(data)
		} else if s.CA, err = o.ParseCA(data); err != nil {
			return s, fmt.Errorf("failed to read the CA file %s: %w", s.CASource, err)
		}
	}
	if o.OwnToken {
		return s, nil
	}
	path, option := o.TokenFile, o.TokenFileOption
	if path == "" {
		path, option = getenv("CRYPTOSERVE_TOKEN_FILE"), "CRYPTOSERVE_TOKEN_FILE"
		if token := getenv("CRYPTOSERVE_TOKEN"); token != "" && (path == "" || !o.PreferTokenFile) {
			s.Token = token
			return s, nil
		}
	}
	if path == "" {
		return s, nil
	}
	data, err := o.ReadFile(path)
	if err != nil {
		if looksLikeSecret(path) {
			err = fmt.Errorf("%w; the value must be a path, not the credential itself", withoutPath(err))
		}
		return s, &TokenFileError{option, err}
	}
	defer clear(data)
	app, err := ParseApp(path, data)
	if err != nil {
		return s, &TokenFileError{option, err}
	}
	s.UseApp(path, app)
	return s, nil
}

// HasCredential reports whether a token or a token file is selected.
func (s *Settings) HasCredential() bool { return s.Token != "" || s.App != nil }

// UseApp selects a token file as the credential, and takes the server and the CA from it unless they are already set.
// The file's CA applies only to the cluster that the file names.
func (s *Settings) UseApp(path string, app *App) {
	s.TokenFile, s.App = path, app
	nodes := app.Nodes()
	s.Server = cmp.Or(s.Server, nodes)
	if nodes == "" || SameCluster(s.Server, nodes) {
		s.trust(app.CA, "saved in the token file")
	}
}

// UseSession takes the server and the CA from a saved login, which may be nil, and reports whether the login belongs to
// the selected cluster. The login's CA is trusted in addition to the token file's, which may predate a change of CA.
func (s *Settings) UseSession(login *Session) bool {
	if login == nil {
		return false
	}
	if s.Server == "" {
		s.Server, s.Learned = login.Server, SplitServers(login.Learned)
	}
	if !SameCluster(s.Server, login.Nodes()) {
		return false
	}
	s.trust(login.CA, "saved by 'cryptoserve login'")
	return true
}

// trust adds saved CAs, unless the user selected the CAs explicitly.
func (s *Settings) trust(ca, source string) {
	if s.explicitCA || strings.TrimSpace(ca) == "" {
		return
	}
	switch certificates := Certificates([]byte(ca)); {
	case s.CA == nil:
		s.CA, s.CASource = certificates, source
	case !bytes.Contains(s.CA, certificates):
		s.CA, s.CASource = append(bytes.Clone(s.CA), certificates...), s.CASource+" and "+source
	}
}

// looksLikeSecret reports whether a supposed path is a JWT, a session token or the content of a token file.
func looksLikeSecret(path string) bool {
	return strings.Contains(path, "eyJ") || strings.HasPrefix(path, "cs_") || strings.HasPrefix(path, "{")
}

func withoutPath(err error) error {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Err
	}
	return err
}
