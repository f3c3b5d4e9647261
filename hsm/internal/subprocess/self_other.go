//go:build !linux

package subprocess

import (
	"os"
	"os/exec"
)

func selfCommand(arguments []string) *exec.Cmd {
	path, _ := os.Executable()              // on error, starting the command fails
	return exec.Command(path, arguments...) // #nosec G204 -- runs this binary
}

func harden() error { return nil }
