//go:build !unix

package client

import (
	"context"
	"io/fs"
)

// LockFile locks nothing here: two programs may refresh at once, which the server copes with.
func LockFile(context.Context, string) (unlock func(), err error) { return func() {}, nil }

func copyOwner(string, fs.FileInfo) error { return nil }
