package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// programTimeout limits one run of the installed binary.
const programTimeout = 20 * time.Second

// InstalledProgram tracks the binary at the path that this process was started from. A package upgrade can replace it
// while the process runs.
type InstalledProgram struct {
	mu      sync.Mutex
	checked fs.FileInfo // the binary that version and err were cached for
	version string
	err     error
}

// Version returns the version of the installed binary. The argument running is the version of this process, which is
// returned if the file has not been replaced since the process started. Otherwise Version executes the new file once
// and caches the result.
func (p *InstalledProgram) Version(ctx context.Context, running string) (string, error) {
	path, err := os.Executable()
	if err != nil {
		return "", err
	}
	there, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("the installed binary is missing: %w", err)
	}
	if own, err := os.Stat("/proc/self/exe"); err != nil || os.SameFile(own, there) {
		return running, nil //nolint:nilerr // a system without /proc
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.checked != nil && os.SameFile(p.checked, there) && p.checked.ModTime().Equal(there.ModTime()) {
		return p.version, p.err
	}
	out, err := RunProgram(ctx, path, "version")
	if p.version = strings.TrimPrefix(out, "cryptoserved "); err == nil && p.version == out {
		err = fmt.Errorf("%s is not a cryptoserved binary", path)
	}
	if p.err = err; ctx.Err() == nil {
		p.checked = there
	}
	return p.version, p.err
}

// RunInstalled replaces this process with the installed binary. It returns only on failure.
func RunInstalled() error {
	path, err := os.Executable()
	if err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", path, syscall.Exec(path, os.Args, os.Environ())) // #nosec G204 G702 -- the path of this binary
}

// RunProgram runs the binary at path and returns its standard output. On failure, the returned error includes the
// program's standard error output.
func RunProgram(ctx context.Context, path string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, programTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, path, args...).Output() // #nosec G204 -- the path of this binary
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = fmt.Errorf("%s: %w", strings.TrimSpace(string(exit.Stderr)), err)
	}
	return strings.TrimSpace(string(out)), err
}
