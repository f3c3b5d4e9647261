package appliance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

const (
	// programLimit bounds a question to the installed program.
	programLimit = 20 * time.Second
	// silentCommands is the newest version of commands that programs know which cannot be asked for it.
	silentCommands = 2
)

// installedProgram is the program on disk where this one was started from. A package puts another one there while this one runs.
type installedProgram struct {
	mu      sync.Mutex
	seen    fs.FileInfo // the file that was asked last
	version string
	err     error
}

// look returns its version. It starts the program once for each file that turns up there.
func (p *installedProgram) look(ctx context.Context) (string, error) {
	path, err := os.Executable()
	if err != nil {
		return "", err
	}
	there, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("there is no program any more: %w", err)
	}
	if own, err := os.Stat("/proc/self/exe"); err != nil || os.SameFile(own, there) {
		return Version, nil //nolint:nilerr // a system without /proc
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seen != nil && os.SameFile(p.seen, there) && p.seen.ModTime().Equal(there.ModTime()) {
		return p.version, p.err
	}
	out, err := askProgram(ctx, path, "version")
	if p.version = strings.TrimPrefix(out, "cryptoserved "); err == nil && p.version == out {
		err = fmt.Errorf("%s is another program", path)
	}
	if p.err = err; ctx.Err() == nil {
		p.seen = there
	}
	return p.version, p.err
}

// NewestCommand returns the newest version of commands that this program knows.
func NewestCommand() uint32 { return command.Newest() }

// RunInstalled has the installed program go on in the place of this one. It returns only when that fails.
func RunInstalled() error {
	path, err := os.Executable()
	if err != nil {
		return err
	}
	return fmt.Errorf("%s: %w", path, syscall.Exec(path, os.Args, os.Environ())) // #nosec G204 G702 -- where this program came from
}

// askProgram runs the installed program and returns what it prints. An error has what it complains about.
func askProgram(ctx context.Context, path string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, programLimit)
	defer cancel()
	out, err := exec.CommandContext(ctx, path, args...).Output() // #nosec G204 -- where this program came from
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = fmt.Errorf("%s: %w", strings.TrimSpace(string(exit.Stderr)), err)
	}
	return strings.TrimSpace(string(out)), err
}

// mayTakeOver reports whether the installed program, of that version, can go on with the data and the configuration of this node.
func (n *node) mayTakeOver(ctx context.Context, version string) error {
	const op = "appliance.upgrade"
	path, err := os.Executable()
	if err != nil {
		return err
	}
	known, err := askProgram(ctx, path, "version", "--commands")
	newest, wrong := strconv.ParseUint(known, 10, 32)
	switch {
	case err != nil:
		newest = silentCommands
	case wrong != nil:
		return fault.Wrap(fault.Conflict, op, "the installed program does not say which commands it knows", wrong)
	}
	if n.cluster == nil { // the node is closed
		if n.identity != nil && newest < uint64(command.Newest()) {
			return fault.New(fault.Conflict, op, fmt.Sprintf("version %s supports an older cluster protocol, and a sealed "+
				"node cannot check whether the cluster still uses it: run 'cryptoserve unseal' first", version))
		}
	} else if record := n.cluster.View().Cluster(); record != nil && uint64(record.Commands()) > newest {
		return fault.New(fault.Conflict, op, fmt.Sprintf("the installed program, %s, knows commands up to version %d, and the cluster writes "+
			"version %d since an upgrade was finalised: install the version that runs, or a newer one", version, newest, record.Commands()))
	}
	if n.config.file == "" {
		return nil
	}
	if _, err := askProgram(ctx, path, "config", "check", n.config.file); err != nil {
		return fault.Wrap(fault.Conflict, op, fmt.Sprintf("the installed program, %s, does not take the configuration: run 'cryptoserved config "+
			"check %s' on the machine of the node as its user", version, n.config.file), err)
	}
	return nil
}
