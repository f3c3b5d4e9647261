package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/service"
	"cryptoserve/engine/sys/dropin"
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
	cfg := serviceConfig(unit, file)
	if cfg == nil {
		return nil
	}
	if err := unit.Check(c.Context()); err != nil {
		if !slices.Contains(readOnly, commandName(c)) {
			return err
		}
		c.PrintErrf("warning: running as root, which does not test the service's access to files: %v\n", err)
		return nil
	}
	code, err := runInUnit(c, args, unit, cfg)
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

// serviceConfig returns the configuration in file if it is that of the service's node, and otherwise nil. The command
// itself reports an invalid file.
func serviceConfig(unit *service.Unit, file string) *config.Config {
	if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil
	}
	if cfg, err := config.Parse(file); err == nil && unit.Manages(file, cfg.DataDir) {
		return &cfg
	}
	return nil
}

// holdSignals keeps repeated signals from terminating the process until release is called. The first signal still
// cancels the command's context.
func holdSignals() (release func()) {
	held := make(chan os.Signal, 1)
	signal.Notify(held, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(held, syscall.SIGHUP)
	}
	return func() { signal.Stop(held) }
}

func runInUnit(c *cobra.Command, args []string, unit *service.Unit, cfg *config.Config) (code int, err error) {
	defer holdSignals()() // the copies must be deleted
	files, err := unit.NewFiles(cfg.DataDir)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, files.Close()) }()
	run := func() (int, error) { return runWithFiles(c, args, unit, files) }
	if commandName(c) == "hsm change-pin" {
		return runWithPINCopy(c, files, cfg, run)
	}
	return run()
}

// runWithPINCopy runs a PIN change on a copy of the PIN file, because the service can write only its data directory.
func runWithPINCopy(c *cobra.Command, files *service.Files, cfg *config.Config, run func() (int, error)) (int, error) {
	flag := c.Flags().Lookup("pin-file")
	named := flag.Value.String()
	if named == "" && cfg.HSM.PINFile == "" {
		return run()
	}
	pin, err := files.CopyPIN(cmp.Or(named, cfg.HSM.PINFile), named != "")
	if err != nil {
		return 0, err
	}
	if pin == nil {
		return run()
	}
	defer pin.Close()
	if err := c.Flags().Set(flag.Name, pin.Path); err != nil {
		return 0, err
	}
	code, err := run()
	succeeded := err == nil && code == 0 && c.Context().Err() == nil
	if err = errors.Join(err, pin.Finish(succeeded)); err == nil && succeeded {
		_, err = fmt.Fprintf(c.OutOrStdout(), "moved the new PIN to %s\n", pin.Original)
	}
	return code, err
}

func runWithFiles(c *cobra.Command, args []string, unit *service.Unit, files *service.Files) (int, error) {
	line, err := commandLine(c, args, func(path string) (string, error) {
		if own := unit.ConfigFile(path); own != "" {
			return own, nil // the service must be able to read it
		}
		return files.Add(c.Context(), path)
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
		case f.Name == "pin-file": // a copy in memory would lose the new PIN; see runWithPINCopy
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

// migrateDropInsCommand is for the package's installation scripts.
func migrateDropInsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "migrate-drop-ins", Short: "Update generated systemd drop-ins and check the others", Hidden: true,
		Args: exactArgs(0),
		RunE: func(c *cobra.Command, _ []string) error {
			shares := dropin.HostShares()
			err := shares.Migrate(dropin.Dir)
			for _, b := range shares.Blockers(dropin.Dir) {
				c.PrintErrln("cryptoserve: warning:", b)
			}
			return err
		},
	}
}
