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

// programTimeout bounds a question to the installed program.
const programTimeout = 20 * time.Second

// InstalledProgram is the program on disk where this one was started from. A package puts another one there while this
// one runs.
type InstalledProgram struct {
	mu      sync.Mutex
	checked fs.FileInfo // the file that was asked last
	version string
	err     error
}

// Version returns the installed version, which is running unless the file has been replaced. It executes each new
// file once.
func (p *InstalledProgram) Version(ctx context.Context, running string) (string, error) {
	path, err := os.Executable()
	if err != nil {
		return "", err
	}
	there, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("there is no program any more: %w", err)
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
		err = fmt.Errorf("%s is another program", path)
	}
	if p.err = err; ctx.Err() == nil {
		p.checked = there
	}
	return p.version, p.err
}

// RunInstalled has the installed program go on in the place of this one. It returns only when that fails.
func RunInstalled() error {
	path, err := os.Executable()
	if err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", path, syscall.Exec(path, os.Args, os.Environ())) // #nosec G204 G702 -- where this program came from
}

// RunProgram runs the installed program and returns what it prints. An error has what it complains about.
func RunProgram(ctx context.Context, path string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, programTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, path, args...).Output() // #nosec G204 -- where this program came from
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = fmt.Errorf("%s: %w", strings.TrimSpace(string(exit.Stderr)), err)
	}
	return strings.TrimSpace(string(out)), err
}
