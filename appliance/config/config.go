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

// Version is the configuration file version that this build reads.
const Version = 1

// Config is the boot configuration of a node: the settings it needs before it can read the replicated state. A setting
// is stored either here or in the replicated state, never in both.
//
// The field comments of Config and its sections are published in docs/reference/configuration.md.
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

	file string // path of the configuration file
}

// AuditConfig configures audit log storage, retention and forwarding. These settings cannot be changed through the API.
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

// Audit retention periods that initial setup gives a new node. A node without these settings keeps all records.
const (
	DefaultSearchable = 90 * 24 * time.Hour
	DefaultKeep       = 400 * 24 * time.Hour
)

// KeysConfig configures the data key cache and the waiting period for key destruction.
type KeysConfig struct {
	Cached int           `yaml:"cached"` // 0 means 10,000
	Idle   time.Duration `yaml:"idle"`   // 0 means 15 min
	// DestroyMinimum is the least waiting period of the destruction of a key version; absent means seven days. Less
	// than a day is for development: it needs a directory of SoftHSM2 tokens.
	DestroyMinimum *time.Duration `yaml:"destroy_minimum"`
}

// defaultDestroyMinimum is the default of keys.destroy_minimum. See docs/security/keys.md.
const defaultDestroyMinimum = 7 * 24 * time.Hour

// MinimumDestroyWait returns keys.destroy_minimum or its default.
func (c *KeysConfig) MinimumDestroyWait() time.Duration {
	if c.DestroyMinimum == nil {
		return defaultDestroyMinimum
	}
	return *c.DestroyMinimum
}

// FIPSConfig controls the use of algorithms that are not FIPS-approved.
type FIPSConfig struct {
	// Mode is disabled (the default), preferred (approved algorithms are chosen where the appliance may choose, and it
	// warns of others) or enabled (others are refused, and the node starts only with a frozen Go Cryptographic Module
	// in its FIPS mode). The environment variable FIPS_MODE stands for an absent value, and may not contradict a
	// present one.
	Mode string `yaml:"mode"`
}

// fipsVariable is the environment variable that sets the FIPS mode, as in upstream CryptoServe.
const fipsVariable = "FIPS_MODE"

// EffectiveMode returns the FIPS mode from fips.mode or the environment. It fails if the two conflict.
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
		return algs.Enabled, fmt.Errorf("is %s, but the environment variable %s is %s; make them match or remove one", file, fipsVariable, mode)
	}
	return mode, nil
}

// LimitsConfig sets the node's resource limits, shared by all callers. Zero selects the default.
type LimitsConfig struct {
	Connections        int   `yaml:"connections,omitempty"`          // 4096
	Streams            int   `yaml:"streams,omitempty"`              // 256
	RequestMemoryBytes int64 `yaml:"request_memory_bytes,omitempty"` // 201326592, 192 MiB
}

// minRequestMemory is enough for two maximum-size requests plus the reserve for administrators.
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

// LogConfig configures the node's log, which is written to standard error as JSON lines.
type LogConfig struct {
	Level string `yaml:"level"` // debug, info, warn or error; empty means info
}

const (
	defaultGrace           = 60 * time.Second
	DefaultShutdownTimeout = 30 * time.Second
	defaultTokenLabel      = "cryptoserve"
)

// Default returns the configuration that a file is decoded over. Other defaults are applied where the setting is used.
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
		return 0, fmt.Errorf("%q must be strict or relaxed", c.Durability)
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
