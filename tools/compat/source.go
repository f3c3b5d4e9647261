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

// Source extracts a release's source from git history into dir. If any directories are given, it extracts only those.
func Source(ctx context.Context, version, dir string, folders ...string) error {
	raw, err := File(version, "commit")
	if err != nil {
		return err
	}
	commit := strings.TrimSpace(string(raw))
	var stderr bytes.Buffer
	c := exec.CommandContext(ctx, "git", append([]string{"archive", "--format=tar", commit}, folders...)...) // #nosec G204 -- the commit comes from testdata
	c.Stderr = &stderr
	top, err := exec.CommandContext(ctx, "git", "rev-parse", "--show-toplevel").Output()
	if err != nil {
		return fmt.Errorf("the source of %s comes from git history, but this directory is not a git clone: %w", version, err)
	}
	c.Dir = strings.TrimSpace(string(top)) // git archive covers only its working directory
	out, err := c.Output()
	if err != nil {
		return fmt.Errorf("the source of %s is commit %s, which this clone lacks: run 'git fetch --unshallow' (%w: %s)",
			version, commit, err, strings.TrimSpace(stderr.String()))
	}
	return untar(out, dir)
}

// Daemon builds the cryptoserved binary of a released version and writes it to path.
func Daemon(ctx context.Context, version, path string) (err error) {
	source, err := os.MkdirTemp("", "released")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(source)) }()
	if err := Source(ctx, version, source); err != nil {
		return err
	}
	return build(ctx, source, "./appliance/cmd/cryptoserved", path)
}

// build compiles a main package of the source tree in dir, using the same flags as a release build.
func build(ctx context.Context, dir, pkg, path string) error {
	c := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-o", path, pkg) // #nosec G204 -- tests only
	c.Dir = dir
	c.Env = append(os.Environ(), "GOFIPS140=v1.0.0")
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s in %s: %w\n%s", pkg, dir, err, out)
	}
	return nil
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
