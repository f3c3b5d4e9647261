package softhsm

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
)

// packageManager holds the commands that install SoftHSM2, in order.
type packageManager struct {
	program  string
	root     bool // whether it must run as root
	commands [][]string
}

var packageManagers = []packageManager{
	{"apt-get", true, [][]string{
		{"apt-get", "-q", "update"},
		{"apt-get", "-q", "install", "-y", "--no-install-recommends", "softhsm2"},
	}},
	{"dnf", true, [][]string{{"dnf", "-q", "-y", "install", "softhsm"}}},
	{"brew", false, [][]string{{"brew", "install", "softhsm"}}},
}

// Install installs SoftHSM2 with apt-get, dnf or brew unless Library already finds it. Package manager output is
// written to w. If root is required, Install runs sudo non-interactively and fails if sudo needs a password.
func Install(ctx context.Context, w io.Writer) error {
	return install(ctx, w, Library, exec.LookPath, os.Geteuid(), run)
}

func install(ctx context.Context, w io.Writer, find func() (string, error), look func(string) (string, error),
	uid int, run func(context.Context, io.Writer, []string) error) error {
	path, err := find()
	if err == nil {
		_, err = fmt.Fprintf(w, "SoftHSM2 is installed: %s\n", path)
		return err
	}
	if !errors.Is(err, ErrNotFound) {
		return err
	}
	m, err := choosePackageManager(look)
	if err != nil {
		return err
	}
	for _, command := range m.commands {
		if m.root && uid != 0 {
			command = append([]string{"sudo", "-n"}, command...)
		}
		if err := run(ctx, w, command); err != nil {
			if m.root && uid != 0 {
				return fmt.Errorf("failed to install SoftHSM2: %v: %w; install the package manually as root and retry", command, err)
			}
			return fmt.Errorf("failed to install SoftHSM2: %v: %w", command, err)
		}
	}
	if path, err = find(); err != nil {
		return fmt.Errorf("SoftHSM2 was installed but its module was not found in a standard location; set %s: %w", LibraryEnv, err)
	}
	_, err = fmt.Fprintf(w, "SoftHSM2 is installed: %s\n", path)
	return err
}

func choosePackageManager(look func(string) (string, error)) (packageManager, error) {
	for _, m := range packageManagers {
		if _, err := look(m.program); err == nil {
			return m, nil
		}
	}
	return packageManager{}, fmt.Errorf("failed to install SoftHSM2: apt-get, dnf and brew were not found; install SoftHSM2 "+
		"manually, and set %s if it is in a nonstandard location", LibraryEnv)
}

func run(ctx context.Context, w io.Writer, command []string) error {
	c := exec.CommandContext(ctx, command[0], command[1:]...) // #nosec G204 -- commands come from the table above
	c.Stdout, c.Stderr = w, w
	c.Env = append(os.Environ(), "DEBIAN_FRONTEND=noninteractive")
	return c.Run()
}
