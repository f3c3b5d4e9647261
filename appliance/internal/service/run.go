package service

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// forwarded lists the caller's environment variables that a command keeps. Others may hold secrets, and every user can
// read the environment of a unit.
var forwarded = []string{"FIPS_MODE", "GODEBUG", "SOFTHSM2_CONF"}

// stopInterval is the time between attempts to stop a transient unit, which may not exist yet at the first attempt.
const stopInterval = 200 * time.Millisecond

// Command is a run of this binary in a transient unit.
type Command struct {
	Args  []string
	Unset []string // variables of the service that the command must not get
	Files *Files   // nil if the command reads none of the caller's files
	// The command gets these streams directly if they are files, so a terminal stays a terminal.
	Stdin          io.Reader
	Stdout, Stderr io.Writer
}

// Check verifies that systemd can start this binary with the unit's settings. It tells such a failure from that of a
// command, for which systemd-run can return the same exit code.
func (u *Unit) Check(ctx context.Context) error {
	var output strings.Builder
	code, err := u.Run(ctx, &Command{Args: []string{"version"}, Stderr: &output})
	if err == nil && code != 0 {
		err = fmt.Errorf("exit code %d", code)
		if text := strings.TrimSpace(output.String()); text != "" {
			err = errors.New(text)
		}
	}
	if err != nil {
		return fmt.Errorf("cannot run with the settings of %s: %w; check 'journalctl --unit \"cryptoserve-command-*\"' "+
			"and 'systemctl cat cryptoserve'", unitName, err)
	}
	return nil
}

// Run runs a command and returns its exit code. If ctx is canceled, it stops the command and waits for it.
func (u *Unit) Run(ctx context.Context, c *Command) (int, error) {
	program, err := os.Executable()
	if err != nil {
		return 0, err
	}
	name := "cryptoserve-command-" + strings.ToLower(rand.Text()[:10]) + ".service"
	// #nosec G204 -- root's own command line
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "systemd-run", u.arguments(name, program, c)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, c.Stdout, c.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C would end systemd-run and leave the command running
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	running, finished := context.WithCancel(context.WithoutCancel(ctx))
	defer finished()
	defer context.AfterFunc(ctx, func() { stop(running, name) })()
	err = cmd.Wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, err
}

// stop keeps stopping a unit until ctx is canceled.
func stop(ctx context.Context, name string) {
	for ctx.Err() == nil {
		_ = exec.CommandContext(ctx, "systemctl", "stop", name).Run() // #nosec G204 -- a generated name
		select {
		case <-ctx.Done():
		case <-time.After(stopInterval):
		}
	}
}

// arguments returns the arguments of systemd-run.
func (u *Unit) arguments(name, program string, c *Command) []string {
	// The default description is the command line, which would put an invitation code in the journal.
	args := []string{"--quiet", "--wait", "--pipe", "--collect", "--unit=" + name, "--description=CryptoServe command"}
	for _, property := range u.properties(name) {
		args = append(args, "--property="+property)
	}
	for _, variable := range c.Unset {
		args = append(args, "--property=UnsetEnvironment="+variable)
	}
	for _, variable := range forwarded {
		if value := os.Getenv(variable); value != "" {
			args = append(args, "--setenv="+variable+"="+value)
		}
	}
	if c.Files != nil && c.Files.dir != "" {
		args = append(args, "--setenv="+copiesVariable+"="+c.Files.dir)
	}
	args = append(args, "--", program)
	for _, arg := range c.Args {
		args = append(args, strings.ReplaceAll(arg, "$", "$$")) // systemd would expand variables
	}
	return args
}
