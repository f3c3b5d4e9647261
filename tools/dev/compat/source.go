package compat

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// extract writes the source of a commit in git history to dir.
func extract(ctx context.Context, commit, dir string) error {
	var stderr bytes.Buffer
	c := exec.CommandContext(ctx, "git", "archive", "--format=tar", commit) // #nosec G204 -- the commit comes from testdata
	c.Stderr = &stderr
	top, err := exec.CommandContext(ctx, "git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return fmt.Errorf("released source comes from git history, but this directory is not a git clone: %w", err)
	}
	c.Dir = strings.TrimSpace(string(top)) // git archive covers only its working directory
	out, err := c.Output()
	if err != nil {
		return fmt.Errorf("this clone lacks the released commit %s: run 'git fetch --unshallow' (%w: %s)",
			commit, err, strings.TrimSpace(stderr.String()))
	}
	return untar(out, dir)
}

func untar(raw []byte, dir string) error {
	for r := tar.NewReader(bytes.NewReader(raw)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg {
			continue
		}
		if !filepath.IsLocal(h.Name) {
			return fmt.Errorf("archive entry %s points outside the destination directory", h.Name)
		}
		path := filepath.Join(dir, h.Name) //nolint:gosec // G305: validated by IsLocal
		if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
			return err
		}
		data, err := io.ReadAll(r)
		if err != nil {
			return err
		}
		if err := os.WriteFile(path, data, 0o600); err != nil {
			return err
		}
	}
}
