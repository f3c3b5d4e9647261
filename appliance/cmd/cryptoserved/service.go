package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/service"
)

// directVariable, if set, makes a command run as its caller.
const directVariable = "CRYPTOSERVE_DIRECT"

// readOnly lists the commands that fall back to running as root, because they create no file that the node needs.
var readOnly = []string{"config check", "config show", "doctor", "cluster ca", "certificate request", "hsm probe"}

// serviceExit is the exit code of a command that ran as the service and has reported its own errors.
type serviceExit int

// Error implements error.
func (e serviceExit) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// runAsService runs before every command. If root names the configuration of the systemd service, it runs the command
// with the service's user, credentials and sandbox, and returns a serviceExit. If it returns nil, the command runs in
// this process.
func runAsService(c *cobra.Command, args []string) error {
	file := nodeConfigFile(c, args)
	if file == "" || os.Getenv(directVariable) != "" {
		return nil
	}
	unit := service.Installed(c.Context())
	if unit == nil {
		return nil
	}
	dataDir := serviceDataDir(unit, file)
	if dataDir == "" {
		return nil
	}
	if err := unit.Check(c.Context()); err != nil {
		if !slices.Contains(readOnly, commandName(c)) {
			return err
		}
		c.PrintErrf("warning: running as root, which does not test the service's access to files: %v\n", err)
		return nil
	}
	code, err := runInUnit(c, args, unit, dataDir)
	switch {
	case err != nil:
		return err
	case code == 0 && c.Context().Err() != nil && c.Name() != "serve": // systemd counts death by SIGTERM as success
		return errors.New("interrupted")
	}
	return serviceExit(code)
}

func commandName(c *cobra.Command) string {
	return strings.TrimPrefix(c.CommandPath(), c.Root().Name()+" ")
}

// nodeConfigFile returns the configuration file of the node that a command works on. It returns "" if there is none, or
// if the command creates files for its caller.
func nodeConfigFile(c *cobra.Command, args []string) string {
	file, _ := c.Flags().GetString("config") // "" if the command lacks the flag
	switch {
	case c.Name() == "dev" || c.Flags().Changed("key-out"):
		return ""
	case file == "" && strings.HasPrefix(commandName(c), "config ") && len(args) == 1:
		return args[0]
	}
	return file
}

// serviceDataDir returns the data directory if file configures the service's node, and otherwise "". The command itself
// reports an invalid file.
func serviceDataDir(unit *service.Unit, file string) string {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return ""
	}
	if cfg, err := config.Parse(file); err == nil && unit.Manages(file, cfg.DataDir) {
		return cfg.DataDir
	}
	return ""
}

func runInUnit(c *cobra.Command, args []string, unit *service.Unit, dataDir string) (code int, err error) {
	files, err := unit.NewFiles(dataDir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, files.Close()) }()
	line, err := commandLine(c, args, func(path string) (string, error) {
		if own := unit.ConfigFile(path); own != "" {
			return own, nil // the service must be able to read it
		}
		return files.Add(path)
	})
	if err != nil {
		return 0, err
	}
	if err := files.Grant(); err != nil {
		return 0, err
	}
	return unit.Run(c.Context(), &service.Command{
		Args: line, Unset: []string{restartVariable}, Files: files,
		Stdin: c.InOrStdin(), Stdout: c.OutOrStdout(), Stderr: c.ErrOrStderr(),
	})
}

// commandLine rebuilds a parsed command line, and replaces each input file with the result of pass. Input files are the
// values of the flags whose help calls them FILE, and the arguments that name a file.
func commandLine(c *cobra.Command, args []string, pass func(path string) (string, error)) ([]string, error) {
	line := strings.Fields(commandName(c))
	var failed error
	c.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		var err error
		switch kind, _ := pflag.UnquoteUsage(f); {
		case kind == "strings":
			value = value[1 : len(value)-1] // CSV in brackets
		case kind != "FILE" || value == "":
		case f.Name == "pin-file": // the command updates it, so a copy would lose the new PIN
			value, err = filepath.Abs(value)
		default:
			value, err = pass(value)
		}
		line, failed = append(line, "--"+f.Name+"="+value), errors.Join(failed, err)
	})
	line = append(line, "--")
	for _, arg := range args {
		// An argument can also be an invitation code, which is too long for a file name, or the ID of a backup.
		if _, err := os.Lstat(arg); err == nil || filepath.IsAbs(arg) && errors.Is(err, fs.ErrNotExist) {
			arg, err = pass(arg)
			failed = errors.Join(failed, err)
		}
		line = append(line, arg)
	}
	return line, failed
}
