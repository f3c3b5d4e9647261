package appliance

import (
	"context"
	"crypto/sha256"
	"io"
	"log/slog"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/hsmops"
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

// ConfigVersion is the configuration file version that this build reads.
const ConfigVersion = config.Version

// Default calls [config.Default].
func Default() Config { return config.Default() }

// Load calls [config.Load].
func Load(path string) (Config, error) { return config.Load(path) }

// Check calls [config.Check].
func Check(path string) error { return config.Check(path) }

// CheckConfig calls [offline.CheckConfig].
func CheckConfig(ctx context.Context, path string, notes io.Writer) error {
	return offline.CheckConfig(ctx, path, notes)
}

// ShowConfig calls [offline.ShowConfig] for the file d.Config, with the flags in d applied.
func ShowConfig(d DevConfig, asJSON bool, out, notes io.Writer) error {
	cfg, err := config.Parse(d.Config)
	if err != nil {
		return err
	}
	d.override(&cfg)
	return offline.ShowConfig(&cfg, asJSON, out, notes)
}

// ShareConfig calls [offline.ShareConfig].
func ShareConfig(path string, out io.Writer) error { return offline.ShareConfig(path, out) }

// NewLog returns the node's logger, which writes JSON lines. level is a log.level value.
func NewLog(w io.Writer, level string) (*slog.Logger, error) { return host.NewLog(w, level) }

// RunInstalled replaces this process with the installed binary. It returns only on failure.
func RunInstalled() error { return host.RunInstalled() }

// WriteAuthority calls [offline.WriteAuthority].
func WriteAuthority(cfg Config, out io.Writer) error { return offline.WriteAuthority(cfg, out) }

// RequestOptions is [offline.RequestOptions].
type RequestOptions = offline.RequestOptions

// InstallOptions is [offline.InstallOptions].
type InstallOptions = offline.InstallOptions

// WriteRequest calls [offline.WriteRequest].
func WriteRequest(cfg Config, o RequestOptions, out, notes io.Writer) error {
	return offline.WriteRequest(cfg, o, out, notes)
}

// InstallCertificate calls [offline.InstallCertificate].
func InstallCertificate(cfg Config, o InstallOptions, out io.Writer) error {
	return offline.InstallCertificate(cfg, o, out)
}

// Examine calls [offline.Examine].
func Examine(ctx context.Context, path string, out io.Writer) error {
	return offline.Examine(ctx, path, Version, out)
}

// ProbeToken calls [offline.ProbeToken].
func ProbeToken(ctx context.Context, cfg Config, out io.Writer) error {
	return offline.ProbeToken(ctx, cfg, out)
}

// DrillToken calls [offline.DrillToken].
func DrillToken(ctx context.Context, cfg Config, out io.Writer, log *slog.Logger) error {
	return offline.DrillToken(ctx, cfg, out, log)
}

// RenewCustodians calls [offline.RenewCustodians].
func RenewCustodians(ctx context.Context, needed, shares int, dir, backup string, in io.Reader, out io.Writer) error {
	return offline.RenewCustodians(ctx, needed, shares, dir, backup, in, out)
}

// NewCustodians calls [offline.NewCustodians].
func NewCustodians(needed, shares int, dir string, out io.Writer) error {
	return offline.NewCustodians(needed, shares, dir, out)
}

// CheckShare calls [offline.CheckShare].
func CheckShare(ctx context.Context, file string, in io.Reader, out io.Writer) error {
	return offline.CheckShare(ctx, file, in, out)
}

// Recover calls [offline.Recover].
func Recover(ctx context.Context, cfg Config, from string, in io.Reader, out io.Writer, log *slog.Logger) error {
	return offline.Recover(ctx, cfg, from, in, out, log)
}

// TrustKey logs in to the HSM as the security officer and marks a joining node's public key as trusted, so that the
// cluster's keys can be wrapped under it. The HSM must be open in this process. A rejected PIN is never retried, and
// the error then wraps ErrPIN.
func TrustKey(c HSMConfig, label string, fingerprint [sha256.Size]byte) error {
	return hsmops.TrustKey(c, label, fingerprint)
}
