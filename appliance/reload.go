package appliance

import (
	"fmt"
	"strings"

	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/fleet"
)

// reload rereads the configuration file and applies it atomically: nothing changes if any setting is invalid or
// requires a restart. A failure is logged and reported as a finding.
func (n *node) reload() {
	n.systemd().Reloading()
	defer n.systemd().Ready("serving")
	next, err := Load(n.cfg.File())
	if err == nil {
		err = next.CheckFiles()
	}
	if err == nil {
		err = n.applyConfig(&next)
	}
	if err != nil {
		n.log.Error("the configuration was not taken; the one before goes on", "error", err)
		n.reloadFailure.Store(&fleet.Problem{
			Code:     "configuration-not-taken",
			Detail:   "The configuration file was read again and not taken; the node goes on with the one before.",
			NextStep: "The node's log says why. Correct the file and reload again, or restart the node if the change needs it.",
		})
		return
	}
	n.reloadFailure.Store(nil)
	n.log.Info("the configuration was read again")
}

// applyConfig applies the reloadable settings of next. It fails if any other setting has changed.
func (n *node) applyConfig(next *Config) error {
	if changed := n.cfg.RestartRequired(next); len(changed) > 0 {
		return fmt.Errorf("these settings take a restart, so nothing was changed: %s", strings.Join(changed, ", "))
	}
	commitRetention, err := n.retention.Prepare(&next.Audit)
	if err != nil {
		return err
	}
	if err := n.pki.Reconfigure(next.ServerConfig()); err != nil {
		return err
	}
	host.SetLogLevel(n.log, next.Log.Level)
	commitRetention()
	return nil
}
