package setup

import (
	"net"
	"path/filepath"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
)

// The conventions that a wire.SetupHost stands for.
const (
	apiListen     = "0.0.0.0:8443"
	clusterListen = "0.0.0.0:8444"
	softHSM       = "softhsm"
)

// nodeSettings holds the node settings of the setup input and of the configuration file.
type nodeSettings struct{ input, file map[string]any }

// get returns the value of a dotted key, or nil if it is unset.
func (s nodeSettings) get(key string) any {
	for _, document := range []map[string]any{s.file, s.input} {
		var value any = document
		for name := range strings.SplitSeq(key, ".") {
			section, _ := value.(map[string]any)
			value = section[name]
		}
		if value != nil {
			return value
		}
	}
	return nil
}

// propose adds a setting to the input unless it is set. Problems with its value are then reported for the given field.
func (k *checks) propose(s nodeSettings, field, key string, value any) {
	if s.get(key) == nil {
		config.SetPath(s.input, key, value)
		k.origins = append(k.origins, origin{"config." + key, field})
	}
}

// expandHost adds the settings that h stands for. The addresses and names that are already set stay as they are.
func (k *checks) expandHost(s nodeSettings, h *wire.SetupHost, dataDir string) {
	if err := config.CheckName(h.Name); err != nil || strings.HasPrefix(h.Name, "*") {
		k.problem("host.name", "must be the DNS name or the IP address of this host, without a port")
		return
	}
	k.propose(s, "host", "listen", apiListen)
	k.propose(s, "host.name", "names", []any{h.Name})
	k.propose(s, "host", "cluster.listen", clusterListen)
	listen, _ := s.get("cluster.listen").(string)
	if bound, port, err := net.SplitHostPort(listen); err == nil && (bound == "" || net.ParseIP(bound).IsUnspecified()) {
		k.propose(s, "host.name", "cluster.advertise", net.JoinHostPort(h.Name, port))
	}
	if label, _, _ := strings.Cut(h.Name, "."); net.ParseIP(h.Name) == nil {
		k.propose(s, "host.name", "cluster.name", label)
	}
	k.expandHSM(s, h.HSM, dataDir)
	switch {
	case h.BackupDir == "":
	case s.get("backup.targets") != nil:
		k.problem("host.backup_dir", "conflicts with the node's backup.targets; remove one")
	default:
		target := map[string]any{"name": wire.ShareTarget, "directory": h.BackupDir}
		k.propose(s, "host.backup_dir", "backup.targets", []any{target})
	}
}

func (k *checks) expandHSM(s nodeSettings, choice, dataDir string) {
	module, soft := s.get("hsm.module"), s.get("hsm.softhsm_dir") != nil
	switch {
	case soft || module != nil:
		if same := soft && choice == softHSM || !soft && module == choice; choice != "" && !same {
			k.problem("host.hsm", "the node's settings select another HSM; remove one")
		}
	case choice == softHSM:
		k.propose(s, "host.hsm", "hsm.softhsm_dir", filepath.Join(dataDir, "token"))
	case filepath.IsAbs(choice):
		k.propose(s, "host.hsm", "hsm.module", choice)
	default:
		k.problem("host.hsm", "must be the absolute path of the HSM's PKCS#11 module, or '"+softHSM+"'")
	}
}
