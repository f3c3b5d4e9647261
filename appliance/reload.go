package appliance

import (
	"context"
	"fmt"
	"log/slog"
	"reflect"
	"strings"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/fleet"
)

// reload reads the configuration file again and takes what can change while the node runs: all of it, or nothing when anything is wrong or needs
// a restart. What came of it is in the log and, when a person is needed, in the state of the node.
func (n *node) reload() {
	n.systemd().reloading()
	defer n.systemd().ready("serving")
	next, err := Load(n.config.file)
	if err == nil {
		err = next.checkFiles()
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
	rest := *next
	rest.Log, rest.Names, rest.Audit.Searchable, rest.Audit.Keep = n.config.Log, n.config.Names, n.config.Audit.Searchable, n.config.Audit.Keep
	rest.TLS.CertificateFile, rest.TLS.KeyFile = n.config.TLS.CertificateFile, n.config.TLS.KeyFile
	rest.HSM.owner = n.config.HSM.owner // not a setting: it is unknown until setup has written the identity file
	if changed := differences(&n.config, &rest); len(changed) > 0 {
		return fmt.Errorf("these settings take a restart, so nothing was changed: %s", strings.Join(changed, ", "))
	}
	keeper, err := n.keeper(&next.Audit)
	if err != nil {
		return err
	}
	certificate, err := n.certs.company.prepare(next.certificateFiles())
	if err != nil {
		return err
	}
	if err := n.certs.rename(next.names(), now()); err != nil {
		return err
	}
	certificate()
	n.certs.changed()
	n.keepRequest(next)
	n.setLogLevel(next.Log.Level)
	n.keepers <- keeper
	return nil
}

// setLogLevel applies a validated log.level.
func (n *node) setLogLevel(name string) {
	if h, ok := n.log.Handler().(leveled); ok {
		level, _ := logLevel(name)
		h.level.Set(level)
	}
}

// differences returns the names of the settings that differ, those of the outermost level.
func differences(a, b *Config) (names []string) {
	x, y := reflect.ValueOf(a).Elem(), reflect.ValueOf(b).Elem()
	for i := range x.NumField() {
		field := x.Type().Field(i)
		if field.IsExported() && !reflect.DeepEqual(x.Field(i).Interface(), y.Field(i).Interface()) {
			name, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
			names = append(names, name)
		}
	}
	return names
}

func (n *node) keeper(c *AuditConfig) (*audit.Keeper, error) {
	return audit.NewKeeper(audit.KeeperConfig{
		Log: n.audit, Key: n.token.NodeSigner(), Searchable: c.Searchable, Keep: c.Keep, Needed: n.auditNeeded, Now: now,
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

// leveled is a handler whose level can change.
type leveled struct {
	slog.Handler
	level *slog.LevelVar
}
