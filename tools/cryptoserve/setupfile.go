package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

const (
	// defaultSetupPath is the location of setup.json in a packaged installation.
	defaultSetupPath = "/var/lib/cryptoserve/setup.json"
	setupBytes       = 64 << 10
)

// readSetup reads a node's setup.json.
func readSetup(ctx context.Context, name string) (access wire.SetupAccess, err error) {
	text, err := userfile.Read(ctx, name, setupBytes)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return access, &hintError{
			err: fmt.Errorf("no local node found: %s does not exist", name),
			hint: "start a node with 'cryptoserved serve --config FILE', or set --setup to the setup.json in its " +
				"data directory",
		}
	case errors.Is(err, fs.ErrPermission):
		return access, &hintError{
			err: fmt.Errorf("failed to read %s: %w", name, fs.ErrPermission), hint: "run this as root or the service account",
		}
	case err != nil:
		return access, fmt.Errorf("failed to read %s: %w", name, err)
	}
	if err := json.Unmarshal(text, &access); err != nil || access.Server == "" || access.Certificate == "" {
		return access, &hintError{err: fmt.Errorf("%s is not a valid setup.json", name), hint: "restart the node to regenerate the file"}
	}
	return access, nil
}
