package appliance

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
)

const (
	// unreportedProtocolVersion is the newest version of commands that programs know which cannot be asked for it.
	unreportedProtocolVersion = 2
)

// NewestCommand returns the newest version of commands that this program knows.
func NewestCommand() uint32 { return command.Newest() }

// mayTakeOver reports whether the installed program, of that version, can go on with the data and the configuration of this node.
func (n *node) mayTakeOver(ctx context.Context, version string) error {
	const op = "appliance.upgrade"
	path, err := os.Executable()
	if err != nil {
		return err
	}
	known, err := host.RunProgram(ctx, path, "version", "--commands")
	newest, wrong := strconv.ParseUint(known, 10, 32)
	switch {
	case err != nil:
		newest = unreportedProtocolVersion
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
	if n.cfg.File() == "" {
		return nil
	}
	if _, err := host.RunProgram(ctx, path, "config", "check", n.cfg.File()); err != nil {
		return fault.Wrap(fault.Conflict, op, fmt.Sprintf("the installed program, %s, does not take the configuration: run 'cryptoserved config "+
			"check %s' on the machine of the node as its user", version, n.cfg.File()), err)
	}
	return nil
}
