package appliance

import (
	"context"
	"fmt"
	"strings"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fleet"
)

// reload reads the configuration file again and takes what can change while the node runs: all of it, or nothing when anything is wrong or needs
// a restart. What came of it is in the log and, when a person is needed, in the state of the node.
func (n *node) reload() {
	n.systemd().Reloading()
	defer n.systemd().Ready("serving")
	next, err := Load(n.cfg.File())
	if err == nil {
		err = next.CheckFiles()
	}
	if err == nil {
		err = n.take(&next)
	}
	if err != nil {
		n.log.Error("the configuration was not taken; the one before goes on", "error", err)
		n.notTaken.Store(&fleet.Trouble{
			Code: "configuration-not-taken", Detail: "The configuration file was read again and not taken; the node goes on with the one before.",
			NextStep: "The node's log says why. Correct the file and reload again, or restart the node if the change needs it.",
		})
		return
	}
	n.notTaken.Store(nil)
	n.log.Info("the configuration was read again")
}

// take changes what can change while the node runs.
func (n *node) take(next *Config) error {
	if changed := n.cfg.RestartRequired(next); len(changed) > 0 {
		return fmt.Errorf("these settings take a restart, so nothing was changed: %s", strings.Join(changed, ", "))
	}
	keeper, err := n.keeper(&next.Audit)
	if err != nil {
		return err
	}
	if err := n.pki.Reconfigure(next.ServerConfig()); err != nil {
		return err
	}
	host.SetLogLevel(n.log, next.Log.Level)
	n.keepers <- keeper
	return nil
}

func (n *node) keeper(c *AuditConfig) (*audit.Keeper, error) {
	return audit.NewKeeper(audit.KeeperConfig{
		Log: n.audit, Key: n.hsm.NodeSigner(), Searchable: c.Searchable, Keep: c.Keep, Needed: n.auditNeeded, Now: host.Now,
		Clock: n.clock.Read,
	})
}

// keepAudit runs the keeper of the audit log, and another one when its settings have changed.
func (n *node) keepAudit(ctx context.Context, keeper *audit.Keeper) {
	for ctx.Err() == nil {
		running, stop := context.WithCancel(ctx)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			keeper.Run(running)
		}()
		select {
		case <-ctx.Done():
		case keeper = <-n.keepers:
		}
		stop()
		<-ended
	}
}
