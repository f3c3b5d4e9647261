package config

import (
	"errors"
	"fmt"
	"os"
	"time"

	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
)

// Version is the version of the config file that this program reads.
const Version = 1

// Config is the boot configuration of a node: what must be known before it can read replicated state. Everything else
// lives in replicated state, never in both.
type Config struct {
	Version int `yaml:"version"`
	// DataDir holds the Raft log, snapshots and the audit log. It belongs to one node.
	DataDir string `yaml:"data_dir"`
	// Listen is the address of the API, host:port.
	Listen string `yaml:"listen"`
	// Proxies are the addresses and networks of the proxies in front of this node, such as 10.0.0.7 or 10.1.0.0/16.
	// What they say in X-Forwarded-For is taken for the client's address; empty is nobody. Name only proxies that end
	// TLS and add the client's address themselves: behind one that passes connections through, or in a network with
	// clients in it, everybody chooses their address.
	Proxies []string `yaml:"proxies,omitempty"`
	// Names are the DNS names and addresses that the API certificate is good for, besides the host part of
	// Listen. Empty means localhost.
	Names []string `yaml:"names"`
	// Cluster is how this node works with others; empty is a cluster of one that nobody can join.
	Cluster ClusterConfig `yaml:"cluster"`
	// Backup is where backups go; empty is nowhere.
	Backup BackupConfig `yaml:"backup"`
	TLS    TLSConfig    `yaml:"tls"`
	HSM    HSMConfig    `yaml:"hsm"`
	Audit  AuditConfig  `yaml:"audit"`
	Keys   KeysConfig   `yaml:"keys"`
	FIPS   FIPSConfig   `yaml:"fips"`
	Log    LogConfig    `yaml:"log"`
	// Metrics is where Prometheus reads how the node is; docs/reference/metrics.md.
	Metrics MetricsConfig `yaml:"metrics,omitempty"`
	// Limits is how much callers may hold; docs/reference/limits.md says what each is for.
	Limits LimitsConfig `yaml:"limits,omitempty"`
	// SignIn names the identity providers; none means that people sign in with passwords only.
	SignIn SignInConfig `yaml:"sign_in"`
	// ShutdownTimeout bounds how long a stop waits for running requests; 0 means 30 s.
	ShutdownTimeout time.Duration `yaml:"shutdown_timeout"`

	file string // that it was read from
}

// AuditConfig says how audit records are kept. Only this file can say where.
type AuditConfig struct {
	// Dir is the folder of the segments; empty means audit below DataDir.
	Dir string `yaml:"dir"`
	// Durability is strict (a record is on disk before its operation answers) or relaxed (a power cut can lose 50 ms).
	Durability string `yaml:"durability"`
	// SegmentBytes is the size of a segment, which is written in advance; 0 means 64 MiB.
	SegmentBytes int64 `yaml:"segment_bytes"`
	// Searchable is how long segments stay plain text; then they are packed, and before when the disk gets full. 0 is
	// for ever.
	Searchable time.Duration `yaml:"searchable"`
	// Keep is how long segments are kept at all; then they are removed, with a signed last word. 0 is for ever. Less
	// than a day is for development, as for KeysConfig.DestroyMinimum.
	Keep time.Duration `yaml:"keep"`
	// Witnesses cosign the log beside the other nodes.
	Witnesses []WitnessConfig `yaml:"witnesses,omitempty"`
	// Public has the API show checkpoints and tiles of all logs to everybody, without a token: hashes, and how many
	// records there are.
	Public bool `yaml:"public,omitempty"`
	// Sinks are collectors that get a copy of each record.
	Sinks []SinkConfig `yaml:"sinks,omitempty"`
}

// How long new nodes keep their audit log. A configuration file without these values keeps all.
const (
	DefaultSearchable = 90 * 24 * time.Hour
	DefaultKeep       = 400 * 24 * time.Hour
)

// KeysConfig bounds the data keys held in memory, and how soon keys can be destroyed.
type KeysConfig struct {
	Cached int           `yaml:"cached"` // 0 means 10,000
	Idle   time.Duration `yaml:"idle"`   // 0 means 15 min
	// DestroyMinimum is the least waiting period of the destruction of a key version; absent means seven days. Less
	// than a day is for development: it needs a directory of SoftHSM2 tokens.
	DestroyMinimum *time.Duration `yaml:"destroy_minimum"`
}

// defaultDestroyMinimum is the waiting period of destructions when the configuration names none: docs/security/keys.md.
const defaultDestroyMinimum = 7 * 24 * time.Hour

// MinimumDestroyWait returns keys.destroy_minimum or its default.
func (c *KeysConfig) MinimumDestroyWait() time.Duration {
	if c.DestroyMinimum == nil {
		return defaultDestroyMinimum
	}
	return *c.DestroyMinimum
}

// FIPSConfig says how algorithms are treated that are not FIPS-approved.
type FIPSConfig struct {
	// Mode is disabled (the default), preferred (approved algorithms are chosen where the appliance may choose, and it
	// warns of others) or enabled (others are refused, and the node starts only with a frozen Go Cryptographic Module
	// in its FIPS mode). The environment variable FIPS_MODE stands for an absent value, and may not contradict a
	// present one.
	Mode string `yaml:"mode"`
}

// fipsVariable is the environment variable for the FIPS mode, as the public original has it.
const fipsVariable = "FIPS_MODE"

// EffectiveMode returns the FIPS mode.
func (c *FIPSConfig) EffectiveMode() (algs.Mode, error) {
	file, err := algs.ParseMode(c.Mode)
	if err != nil {
		return algs.Enabled, err
	}
	variable := os.Getenv(fipsVariable)
	if variable == "" {
		return file, nil
	}
	mode, err := algs.ParseMode(variable)
	if err != nil {
		return algs.Enabled, fmt.Errorf("environment variable %s: %w", fipsVariable, err)
	}
	if c.Mode != "" && mode != file {
		return algs.Enabled, fmt.Errorf("is %s, and the environment variable %s says %s: make them agree, or remove one", file, fipsVariable, mode)
	}
	return mode, nil
}

// LimitsConfig is how much all callers together may hold of this node. 0 means the default.
type LimitsConfig struct {
	Connections        int   `yaml:"connections,omitempty"`          // 4096
	Streams            int   `yaml:"streams,omitempty"`              // 256
	RequestMemoryBytes int64 `yaml:"request_memory_bytes,omitempty"` // 201326592, 192 MiB
}

// minRequestMemory has room for two of the largest requests, and for those of administrators.
const minRequestMemory = 64 << 20

func (c *LimitsConfig) validate() error {
	switch {
	case c.Connections < 0 || c.Connections > 0 && c.Connections < 16:
		return errors.New("limits.connections: must be at least 16")
	case c.Streams < 0 || c.Streams > 0 && c.Streams < 4:
		return errors.New("limits.streams: must be at least 4")
	case c.RequestMemoryBytes < 0 || c.RequestMemoryBytes > 0 && c.RequestMemoryBytes < minRequestMemory:
		return fmt.Errorf("limits.request_memory_bytes: must be at least %d", minRequestMemory)
	}
	return nil
}

// LogConfig says what the node's own log shows. It goes to standard error as JSON lines.
type LogConfig struct {
	Level string `yaml:"level"` // debug, info, warn or error; empty means info
}

const (
	defaultGrace           = 60 * time.Second
	DefaultShutdownTimeout = 30 * time.Second
	defaultTokenLabel      = "cryptoserve"
)

// Default returns a Config with everything set that has a default.
func Default() Config {
	grace := defaultGrace
	return Config{
		Version: Version,
		DataDir: "/var/lib/cryptoserve",
		Listen:  "127.0.0.1:8443",
		HSM:     HSMConfig{TokenLabel: defaultTokenLabel, Grace: &grace},
		Audit:   AuditConfig{Durability: "strict"},
		Log:     LogConfig{Level: "info"},

		ShutdownTimeout: DefaultShutdownTimeout,
	}
}

// ParseDurability parses audit.durability.
func (c *AuditConfig) ParseDurability() (audit.Durability, error) {
	switch c.Durability {
	case "", "strict":
		return audit.Strict, nil
	case "relaxed":
		return audit.Relaxed, nil
	default:
		return 0, fmt.Errorf("%q is neither strict nor relaxed", c.Durability)
	}
}

// AuditDir returns audit.dir or its default.
func (c *Config) AuditDir() string {
	if c.Audit.Dir != "" {
		return c.Audit.Dir
	}
	return c.Dir().Path("audit")
}

// Dir returns the data directory.
func (c *Config) Dir() datadir.Dir { return datadir.Dir(c.DataDir) }

// File returns the path that the configuration was read from. It is empty if there was no file.
func (c *Config) File() string { return c.file }
