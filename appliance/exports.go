package appliance

import (
	"io"
	"log/slog"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/offline"
)

// The boot configuration, which package config defines.
type (
	Config             = config.Config
	AuditConfig        = config.AuditConfig
	BackupConfig       = config.BackupConfig
	BackupTargetConfig = config.BackupTargetConfig
	ClusterConfig      = config.ClusterConfig
	FIPSConfig         = config.FIPSConfig
	HSMConfig          = config.HSMConfig
	KeysConfig         = config.KeysConfig
	LimitsConfig       = config.LimitsConfig
	LogConfig          = config.LogConfig
	MetricsConfig      = config.MetricsConfig
	ProviderConfig     = config.ProviderConfig
	S3Config           = config.S3Config
	SignInConfig       = config.SignInConfig
	SinkConfig         = config.SinkConfig
	TLSConfig          = config.TLSConfig
	WitnessConfig      = config.WitnessConfig
)

// ConfigVersion is the version of the configuration file that this program reads.
const ConfigVersion = config.Version

// Default calls [config.Default].
func Default() Config { return config.Default() }

// Load calls [config.Load].
func Load(path string) (Config, error) { return config.Load(path) }

// Check calls [config.Check].
func Check(path string) error { return config.Check(path) }

// NewLog returns the node's log: JSON lines at a level named as in LogConfig.
func NewLog(w io.Writer, level string) (*slog.Logger, error) { return host.NewLog(w, level) }

// RunInstalled replaces this process with the installed program. It returns only if that fails.
func RunInstalled() error { return host.RunInstalled() }

// WriteAuthority calls [offline.WriteAuthority].
func WriteAuthority(cfg Config, out io.Writer) error { return offline.WriteAuthority(cfg, out) }

// WriteRequest calls [offline.WriteRequest].
func WriteRequest(cfg Config, out, notes io.Writer) error {
	return offline.WriteRequest(cfg, out, notes)
}

// InstallCertificate calls [offline.InstallCertificate].
func InstallCertificate(cfg Config, from string, out io.Writer) error {
	return offline.InstallCertificate(cfg, from, out)
}
