package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"cryptoserve/api/wire"
)

// daemonConfig is the configuration file path in a packaged installation.
const daemonConfig = "/etc/cryptoserve/config.yaml"

// urgencyNotice marks findings that need no immediate action.
const urgencyNotice = "notice"

var errDoctorFailed = errors.New("something is wrong")

func (a *app) doctorCommand() *cobra.Command {
	var config string
	cmd := &cobra.Command{
		Use: "doctor", Short: "Look for what is wrong with a node, and say what to do",
		Long: `Look for what is wrong with a node and its cluster, and say what to do about each thing.

With --config, the configuration file of a node on this machine, it also looks at the
machine: the clock, the disks, the certificates. The node need not run for that.

The exit code is 0 when nothing is wrong, 1 when something is, and 4 when the node does
not serve or cannot be reached.`,
		Example: `  cryptoserve doctor --server https://node-1:8443 --ca ca.pem
  cryptoserve doctor --config ` + daemonConfig,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if config != "" {
				return a.examineHost(cmd.Context(), config)
			}
			to, err := a.connection(false)
			if err != nil {
				return err
			}
			state, err := a.nodeState(cmd.Context(), to)
			if err != nil {
				return &hintError{err: err, hint: "on the machine of the node, run 'cryptoserve doctor --config " + daemonConfig + "'"}
			}
			if err := a.print(state, table{{"summary", cmp.Or(state.Summary, "The node is "+state.State+".")}}.addReasons("found", state.Reasons)); err != nil {
				return err
			}
			switch {
			case state.State != wire.StateOperational && state.State != wire.StateDegraded:
				return &hintError{err: fmt.Errorf("%w: its state is %s", errNotReady, stripControlChars(state.State)), hint: "follow the next steps above"}
			case slices.ContainsFunc(state.Reasons, func(r wire.Reason) bool { return r.Urgency != urgencyNotice }):
				return &hintError{err: errDoctorFailed, hint: "follow the next steps above"}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&config, "config", "", "look at this machine too, whose node has this configuration `file`")
	return a.localFlag(cmd)
}

// examineHost runs 'cryptoserved doctor', which can inspect the node's local files.
func (a *app) examineHost(ctx context.Context, config string) error {
	const name = "cryptoserved"
	program := name
	if self, err := os.Executable(); err == nil {
		if beside := filepath.Join(filepath.Dir(self), name); isExecutable(beside) {
			program = beside
		}
	}
	cmd := exec.CommandContext(ctx, program, "doctor", "--config", config) // #nosec G204 -- runs the companion binary
	cmd.Stdout, cmd.Stderr = a.stdout, a.stderr
	err := cmd.Run()
	if errors.Is(err, exec.ErrNotFound) {
		return &hintError{err: errors.New("the program cryptoserved is not on this machine"), hint: "run this on the machine of the node"}
	}
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return &hintError{err: errDoctorFailed, hint: "follow the next steps above"}
	}
	return err
}

func isExecutable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
