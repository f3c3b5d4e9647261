package sdk

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"cryptoserve/api/client"
	"cryptoserve/api/credentials"
)

// defaultStore returns the directory that the SDK shares with the CLI and the SDKs in other languages.
func defaultStore() credentials.Store {
	home, _ := os.UserHomeDir() // empty if there is none
	return credentials.Locate(os.Getenv(credentials.HomeVariable), home)
}

// loadSession returns the developer's session, or nil if there is none.
func loadSession(store credentials.Store) (*credentials.Session, error) {
	session, err := store.LoadSession(credentials.ReadFile)
	if session == nil || !session.Complete() {
		return nil, withFileHint(err)
	}
	return session, nil
}

// withFileHint appends a suggested fix to an error about a credential file.
func withFileHint(err error) error {
	if _, ok := errors.AsType[*credentials.ModeError](err); ok {
		return fmt.Errorf("%w; run 'chmod 600' on it", err)
	}
	if _, ok := errors.AsType[*credentials.FormatError](err); ok {
		return fmt.Errorf("%w; use a different credential file, or remove this one", err)
	}
	return err
}

// sameCluster is like credentials.SameCluster, but also returns true if either server list is empty.
func sameCluster(a, b string) bool { return a == "" || b == "" || credentials.SameCluster(a, b) }

// findTokenFile returns the newest token file of the configured application on the given server, or "". An
// application that was created without an environment counts as being in the default one.
func (c *Config) findTokenFile(store credentials.Store, server string) string {
	return store.FindApp(func(app *credentials.App) bool {
		return app.AppName == c.Name && cmp.Or(app.Environment, defaultEnvironment) == c.Environment &&
			sameCluster(app.Nodes(), server)
	})
}

// saveTokens writes the token file of a new registration.
func saveTokens(store credentials.Store, app *credentials.App) (path string, err error) {
	name := app.FileName()
	if name == "" {
		return "", client.ErrAnswer
	}
	path = filepath.Join(store.AppsDir(), name)
	return path, credentials.Save(path, app)
}
