package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
	"cryptoserve/api/localnode"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

const (
	tokenFileBytes = 64 << 10
	caFileBytes    = 1 << 20
)

// connection holds the server address, trusted CAs and credentials for a request.
type connection struct {
	server string
	ca     []byte             // PEM; nil means the system roots
	caFrom string             // origin of ca, for error messages
	token  client.TokenSource // nil means unauthenticated
	saved  bool               // token comes from the saved session
	// tokens is the path of an application token file, whose tokens are refreshed automatically. If it is set, the
	// token field is not used.
	tokens string
	// local is set when the server is the node on this host, which is then reached directly.
	local *wire.SetupAccess
}

// connection determines the server, CA and token to use. Flags take precedence over the environment, which takes
// precedence over the saved session. If none of them names a server, the node on this host is used. The saved token and
// CA are used only with the server that they were saved for.
func (a *app) connection(withToken bool) (connection, error) {
	a.scrubHome()
	c := connection{server: cmp.Or(a.server, a.getenv("CRYPTOSERVE_SERVER"))}
	caFile := cmp.Or(a.caFile, a.getenv("CRYPTOSERVE_CA"))
	if a.setup != "" {
		c.server, caFile = "", ""
	}
	var saved *credentials.Session
	if c.server == "" || caFile == "" || withToken && !a.hasExplicitToken() {
		var err error
		if saved, err = a.loadSession(); err != nil {
			return c, err
		}
	}
	if c.server == "" && (a.setup != "" || saved == nil || saved.Local) {
		local, err := a.localConnection()
		switch {
		case err == nil && (a.setup != "" || saved == nil || credentials.SameCluster(saved.Server, local.server)):
			c = local
		case a.setup != "":
			return c, err
		case saved == nil:
			return c, noServerError(err)
		}
	}
	if c.server == "" {
		c.server = saved.Server
	}
	if saved != nil && !credentials.SameCluster(saved.Server, c.server) {
		saved = nil
	}
	switch {
	case caFile != "":
		pem, err := userfile.Read(context.Background(), caFile, caFileBytes)
		if err != nil {
			return c, fmt.Errorf("failed to read the CA file %s: %w", caFile, err)
		}
		c.ca, c.caFrom = client.Certificates(userfile.PEM(pem)), caFile
		if a.caFile == "" {
			c.caFrom += " from CRYPTOSERVE_CA"
		}
	case c.local == nil && saved != nil && saved.CA != "":
		c.ca, c.caFrom = client.Certificates([]byte(saved.CA)), "saved by 'cryptoserve login'"
	}
	if !withToken {
		return c, nil
	}
	if saved != nil && !a.hasExplicitToken() {
		c.token, c.saved = client.StaticToken(saved.Token), true
		return c, nil
	}
	var err error
	c.token, c.tokens, err = a.token()
	return c, err
}

// client returns an authenticated client for the selected server.
func (a *app) client() (*client.Client, error) {
	c, err := a.connection(true)
	if err != nil {
		return nil, err
	}
	return a.connect(c)
}

func (a *app) connect(to connection) (*client.Client, error) {
	cfg := client.Config{
		Server: to.server, CA: to.ca, CASource: to.caFrom, UserAgent: "cryptoserve/" + version, Timeout: a.timeout,
		Token: to.token,
	}
	if to.local != nil {
		cfg.Transport = localnode.Transport(to.local)
	}
	c, err := client.New(cfg)
	if err != nil {
		return nil, &usageError{err: errors.New(strings.TrimPrefix(err.Error(), "client: "))}
	}
	if to.tokens == "" {
		return c, nil
	}
	tokens, err := client.NewTokenFile(c, to.tokens)
	if err != nil {
		return nil, err
	}
	tokens.Warn = a.warnOnce
	return c.WithToken(tokens), nil
}

// token reads the access token from --token-file, CRYPTOSERVE_TOKEN or CRYPTOSERVE_TOKEN_FILE, in that order. For a
// file written by 'app create --save', it returns the file's path instead of a token. Errors never include the path,
// because the user may have passed a token in its place by mistake.
func (a *app) token() (token client.TokenSource, tokens string, err error) {
	name, from := a.tokenFile, "--token-file"
	if name == "" {
		if token := strings.TrimSpace(a.getenv("CRYPTOSERVE_TOKEN")); token != "" {
			return client.StaticToken(token), "", nil
		}
		name, from = a.getenv("CRYPTOSERVE_TOKEN_FILE"), "CRYPTOSERVE_TOKEN_FILE"
	}
	if name == "" {
		return nil, "", client.ErrNoToken
	}
	text, err := userfile.Read(context.Background(), name, tokenFileBytes)
	if err == nil {
		if isTokenFile(text) {
			return nil, name, nil
		}
		var one string
		if one, err = userfile.Token(text); err == nil {
			return client.StaticToken(one), "", nil
		}
	}
	return nil, "", fmt.Errorf("failed to read the file given in %s: %w", from, err)
}

// isTokenFile reports whether text is an application token file, as written by --save and --out-dir.
func isTokenFile(text []byte) bool {
	var c credentials.App
	text, err := userfile.Text(text)
	return err == nil && json.Unmarshal(text, &c) == nil && c.AccessToken != "" && c.RefreshToken != ""
}

func withoutPath(err error) error {
	var path *fs.PathError
	if errors.As(err, &path) {
		return path.Err
	}
	return err
}
