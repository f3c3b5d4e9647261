package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

// credentialsBytes is the longest file of credentials: a CA and a token.
const credentialsBytes = caFileBytes + tokenFileBytes

// credentials are what a login leaves for later commands.
type credentials struct {
	Server    string `json:"server"`
	CA        string `json:"ca,omitempty"` // PEM; empty means the system's
	Token     string `json:"token"`
	User      string `json:"user"`
	ExpiresAt string `json:"expires_at"`
	// Local is set by a login that defaulted to the node on this host. Later commands then reach it the same way.
	Local bool `json:"local,omitempty"`
	// What the public original calls Server and Token: see reconcile.
	ServerURL     string `json:"server_url,omitempty"`
	SessionCookie string `json:"session_cookie,omitempty"`
}

// home returns the folder of the credentials, empty if there is none to be had.
func (a *app) home() string {
	if dir := a.getenv("CRYPTOSERVE_HOME"); dir != "" {
		return dir
	}
	if dir := a.getenv("HOME"); dir != "" {
		return filepath.Join(dir, ".cryptoserve")
	}
	return ""
}

const credentialsName = "credentials.json"

var errNoHome = &hintError{
	err: errors.New("there is no folder for the credentials"), hint: "set CRYPTOSERVE_HOME to a folder of your own",
}

// saved returns the credentials of the last login; nil when there are none.
func (a *app) saved() (*credentials, error) {
	dir := a.home()
	if dir == "" {
		return nil, nil // none is no error
	}
	name := filepath.Join(dir, credentialsName)
	info, err := os.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // none is no error
	}
	var data []byte
	if err == nil && info.Mode().Perm()&0o077 != 0 {
		return nil, &hintError{
			err: fmt.Errorf("%s is open to others (mode %04o)", name, info.Mode().Perm()), hint: "run 'chmod 600' on it, or log in again",
		}
	}
	if err == nil {
		data, err = userfile.Read(context.Background(), name, credentialsBytes)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, withoutPath(err))
	}
	defer clear(data)
	var c credentials
	err = json.Unmarshal(data, &c)
	c.reconcile()
	if err != nil || c.Server == "" || c.Token == "" {
		return nil, &hintError{err: fmt.Errorf("%s holds no credentials", name), hint: "log in again"}
	}
	return &c, nil
}

// scrubHome removes secrets from the CA member of the saved session and application files, once per process. Previous
// versions stored the whole file that --ca named there.
func (a *app) scrubHome() {
	dir := a.home()
	if dir == "" || a.scrubbed.Swap(true) {
		return
	}
	paths := []string{filepath.Join(dir, credentialsName)}
	apps, _ := os.ReadDir(filepath.Join(dir, "apps")) // there may be none
	for _, entry := range apps {
		if filepath.Ext(entry.Name()) == ".json" {
			paths = append(paths, filepath.Join(dir, "apps", entry.Name()))
		}
	}
	for _, path := range paths {
		if warning := client.ScrubCredentials(context.Background(), path); warning != "" {
			a.warnOnce(warning)
		}
	}
}

// warnOnce prints a warning unless this process has printed it before.
func (a *app) warnOnce(warning string) {
	if _, repeated := a.warned.LoadOrStore(warning, true); !repeated {
		a.note("WARNING: %s", warning)
	}
}

// keep stores a new session in the place of the last one. Nobody else can read it.
func (a *app) keep(to connection, s wire.SessionResponse) error {
	dir := a.home()
	if dir == "" {
		return errNoHome
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("make the folder %s: %w", dir, withoutPath(err))
	}
	if err := os.Chmod(dir, 0o700); err != nil { //nolint:gosec // G302: a folder
		return fmt.Errorf("make the folder %s: %w", dir, withoutPath(err))
	}
	out, err := newFileSink(filepath.Join(dir, credentialsName), true)
	if err != nil {
		return fmt.Errorf("write into %s: %w", dir, withoutPath(err))
	}
	defer out.Discard()
	c := credentials{
		Server: to.server, CA: string(to.ca), Token: s.Token, User: s.User.Name, ExpiresAt: s.ExpiresAt,
		Local: to.local != nil, ServerURL: strings.TrimSuffix(to.server, "/"), SessionCookie: s.Token,
	}
	if err := writeJSON(out, c); err != nil {
		return fmt.Errorf("write the credentials: %w", withoutPath(err))
	}
	return out.Commit()
}

// forget removes the credentials.
func (a *app) forget() error {
	err := os.Remove(filepath.Join(a.home(), credentialsName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return withoutPath(err)
}

// namesToken reports whether the command line or the environment name a token.
func (a *app) namesToken() bool {
	return cmp.Or(a.tokenFile, strings.TrimSpace(a.getenv("CRYPTOSERVE_TOKEN")), a.getenv("CRYPTOSERVE_TOKEN_FILE")) != ""
}

// sameServer reports whether two server settings name a common node. Each is a base URL or a comma-separated list of
// the nodes of one cluster. A saved token is sent only to the cluster that issued it.
func sameServer(a, b string) bool {
	named := origins(b)
	return slices.ContainsFunc(origins(a), func(origin string) bool { return slices.Contains(named, origin) })
}

// origins returns the scheme and host of each URL in a comma-separated list.
func origins(servers string) (list []string) {
	for server := range strings.SplitSeq(servers, ",") {
		if u, err := url.Parse(strings.TrimSpace(server)); err == nil && u.Host != "" {
			list = append(list, u.Scheme+"://"+strings.ToLower(u.Host))
		}
	}
	return list
}

// The SDK and the command line of the public original share the folder ~/.cryptoserve with this program, and each finds there
// what the other wrote: the session in credentials.json, and the tokens of an application in apps/NAME_ENVIRONMENT.json.

// reconcile fills the fields of this program from those of the original, which are newer where they differ: this program always
// writes both alike, and the original's login changes its own alone.
func (c *credentials) reconcile() {
	if c.ServerURL != "" && !sameServer(c.ServerURL, c.Server) {
		c.Server, c.CA = c.ServerURL, ""
	}
	if c.SessionCookie != "" {
		c.Token = c.SessionCookie
	}
}

// keepForSDK writes an application's tokens where the original's SDK looks for them. They are a family of their own: the SDK goes
// on with its first refresh token for good, which ends the family once another program uses a later one.
func (a *app) keepForSDK(ctx context.Context, dir string, of appCredentials) error {
	name := sdkFileName(of.AppName, of.Environment)
	if name == "" {
		return nil
	}
	to, err := a.connection(false)
	if err != nil {
		return err
	}
	answer, err := ask(ctx, a, with((*client.Client).Register, wire.RegisterRequest{AppName: of.AppName, Environment: of.Environment}))
	if err != nil {
		return fmt.Errorf("get tokens for the SDK's own file: %w", err)
	}
	file, err := newFileSink(filepath.Join(dir, name), true)
	if err != nil {
		return err
	}
	defer file.Discard()
	if err := writeJSON(file, appCredentials{
		AppID: answer.AppID, AppName: answer.AppName, Environment: answer.Environment, AccessToken: answer.AccessToken,
		RefreshToken: answer.RefreshToken, Contexts: answer.Contexts, ServerURL: strings.TrimSuffix(to.server, "/"),
	}); err != nil {
		return fmt.Errorf("write %s: %w", file.Path(), withoutPath(err))
	}
	return file.Commit()
}

// sdkFileName returns the name of that file, or none where the SDK could not have one.
func sdkFileName(app, environment string) string {
	if app == "" || environment == "" || strings.ContainsAny(environment, `/\`) {
		return ""
	}
	return strings.NewReplacer("/", "_", `\`, "_", ":", "_").Replace(app) + "_" + environment + ".json"
}
