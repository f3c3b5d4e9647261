package config

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/service/backups"
	"cryptoserve/engine/sys/yamlfile"
)

// disabledInDrill lists the settings that isolateDrill clears.
var disabledInDrill = strings.Fields(`service_name cluster.listen cluster.advertise cluster.address_map
	audit.dir audit.archive audit.sinks audit.witnesses previous_service_names`)

// keptInDrill lists the settings through which a drill writes nothing outside its own directory. The backup targets and
// the HSM are opened read-only.
var keptInDrill = strings.Fields(`
	version data_dir listen proxies proxy_protocol names cluster.name backup.targets tls.allow_tls12
	tls.client_certificates tls.certificate_file tls.key_file tls.password_file tls.subject
	tls.default_certificate hsm.module hsm.profile hsm.parameters hsm.token_label hsm.token_serial hsm.slot
	hsm.login hsm.user_type hsm.pin_file hsm.so_pin_file hsm.softhsm_dir hsm.sessions hsm.call_timeout hsm.wait
	hsm.probe_interval hsm.grace hsm.stores audit.durability audit.segment_bytes audit.searchable audit.keep
	audit.public keys.cached keys.idle keys.destroy_minimum fips.mode fips.validated_only log.level metrics.listen
	metrics.token_file metrics.token limits.connections limits.streams limits.request_memory_bytes
	sign_in.base_url sign_in.providers workload_identity.discovery vault.enabled vault.transit_mounts kmip.listen
	kmip.allow_legacy_tls shutdown_timeout`)

func TestDrillDecidesEverySetting(t *testing.T) {
	var walk func(prefix string, section reflect.Type)
	walk = func(prefix string, section reflect.Type) {
		for field := range section.Fields() {
			switch key := prefix + yamlfile.FieldName(field); {
			case !field.IsExported(), slices.Contains(disabledInDrill, key), slices.Contains(keptInDrill, key):
			case field.Type.Kind() == reflect.Struct:
				walk(key+".", field.Type)
			default:
				t.Errorf("%s: disable it in isolateDrill if it can affect production, and list it in this file", key)
			}
		}
	}
	walk("", reflect.TypeFor[Config]())
}

func TestDrillIsolatesFileAndClusterSettings(t *testing.T) {
	dir := datadir.Dir(t.TempDir())
	if err := dir.BeginDrill(datadir.Drill{Restored: true}); err != nil {
		t.Fatal(err)
	}
	// Neither a damaged mark nor moving the directory ends a drill.
	moved := dir.Path("moved")
	if err := os.Rename(string(dir.FindDrill()), moved); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(moved+"/drill.json", 0); err != nil {
		t.Fatal(err)
	}
	const shared = `service_name: crypto.example.com
audit: {archive: share, sinks: [{name: siem, kind: relp, address: "siem.example.com:2514"}]`
	for name, source := range map[string]struct{ file, cluster string }{
		"file": {file: shared + `, dir: /audit, witnesses: [{url: "https://w.example.com"}]}
cluster: {listen: "a:1", advertise: "a:1", address_map: {"b:1": "c:1"}}`},
		"cluster": {cluster: shared + "}"},
	} {
		c, err := Parse(writeConfig(t, "version: 1\ndata_dir: "+moved+"\nhsm: {module: /module.so}\n"+
			"backup: {targets: [{name: share, directory: "+t.TempDir()+"}]}\n"+source.file))
		if err != nil {
			t.Fatal(err)
		}
		if source.cluster != "" {
			c = *with(t, &c, source.cluster)
		}
		for _, key := range disabledInDrill {
			if !c.field(key).IsZero() {
				t.Errorf("%s: %s is %v, want it unset", name, key, c.field(key))
			}
		}
		if client, _, err := c.HSM.ClientConfig(); err != nil || !client.ReadOnly {
			t.Errorf("%s: the HSM is not read-only: %v", name, err)
		}
		targets, err := c.Backup.Open(c.DataDir, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if _, ok := targets[0].Storage.(backups.ReadOnly); !ok {
			t.Errorf("%s: the backup target is a %T, want it read-only", name, targets[0].Storage)
		}
	}
}

func TestDrillDetectsAnUnmountedShare(t *testing.T) {
	c := Config{DataDir: t.TempDir()}
	share := t.TempDir()
	c.Backup.Targets = []BackupTargetConfig{{Name: "share", Directory: share}}
	list := func() error {
		targets, err := c.Backup.Open(c.DataDir, slog.New(slog.DiscardHandler))
		if err == nil {
			_, err = targets[0].Storage.List(t.Context())
		}
		return err
	}
	marker := filepath.Join(share, backupfile.Marker)
	if err := errors.Join(os.WriteFile(marker, nil, 0o600), list(), os.Remove(marker)); err != nil {
		t.Fatal(err)
	}
	dir := c.Dir()
	err := errors.Join(dir.SetStandby(true), os.Mkdir(dir.RaftDir(), 0o700), dir.BeginDrill(datadir.Drill{}))
	if c.DetectDrill(); err != nil || !c.InDrill() {
		t.Fatalf("no drill: %v", err)
	}
	if err := list(); !errors.Is(err, backupfile.ErrNoTarget) {
		t.Errorf("got %v, want ErrNoTarget", err)
	}
}
