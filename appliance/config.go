package appliance

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/realclientip/realclientip-go"

	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/sys/atomicfile"
	"cryptoserve/engine/sys/userfile"
	"cryptoserve/softhsm"
)

// ConfigVersion is the version of the config file that this program reads.
const ConfigVersion = 1

// Config is the boot configuration of a node: what must be known before it can read replicated state. Everything else
// lives in replicated state, never in both.
type Config struct {
	Version int `yaml:"version"`
	// DataDir holds the Raft log, snapshots and the audit log. It belongs to one node.
	DataDir string `yaml:"data_dir"`
	// Listen is the address of the API, host:port.
	Listen string `yaml:"listen"`
	// Proxies are the addresses and networks of the proxies in front of this node, such as 10.0.0.7 or 10.1.0.0/16. What they say in
	// X-Forwarded-For is taken for the client's address; empty is nobody. Name only proxies that end TLS and add the client's address
	// themselves: behind one that passes connections through, or in a network with clients in it, everybody chooses their address.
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
	// Metrics is where Prometheus reads how the node is; docs/metrics.md.
	Metrics MetricsConfig `yaml:"metrics,omitempty"`
	// Limits is how much callers may hold; docs/limits.md says what each is for.
	Limits LimitsConfig `yaml:"limits,omitempty"`
	// SignIn names the identity providers; none means that people sign in with passwords only.
	SignIn SignInConfig `yaml:"sign_in"`
	// ShutdownTimeout bounds how long a stop waits for running requests; 0 means 30 s.
	ShutdownTimeout time.Duration `yaml:"shutdown_timeout"`

	file string // that it was read from
}

// HSMConfig names the token.
type HSMConfig struct {
	// Module is the path of the PKCS#11 library. Empty finds SoftHSM2.
	Module string `yaml:"module"`
	// Profile is what is special about the module: the name of a profile that is built in, or the absolute path of a file. Empty
	// chooses one by the maker of the module. docs/tokens.md has the list and the form of a file.
	Profile string `yaml:"profile,omitempty"`
	// Parameters is the string that the module wants in C_Initialize, as NSS does; most want none.
	Parameters string `yaml:"parameters,omitempty"`
	// TokenLabel is the label of the token; there must be exactly one with it.
	TokenLabel string `yaml:"token_label"`
	// PINFile holds the user PIN on one line. Only its owner may read it.
	PINFile string `yaml:"pin_file"`
	// SOPINFile holds the PIN of the security officer, in the same form. Only a node that lets other tokens have the keys of
	// the cluster needs it; it may be absent.
	SOPINFile string `yaml:"so_pin_file"`
	// SoftHSMDir is a directory of SoftHSM2 tokens made by this program; empty with any other module.
	SoftHSMDir string `yaml:"softhsm_dir"`
	// Sessions is the size of the session pool; 0 means 8.
	Sessions int `yaml:"sessions"`
	// Wait bounds how long an operation waits for a session; 0 means 2 s.
	Wait time.Duration `yaml:"wait"`
	// ProbeInterval is the time between two health checks of the token; 0 means 1 s.
	ProbeInterval time.Duration `yaml:"probe_interval"`
	// Grace is how long cached keys go on serving after the token stopped answering; absent means 60 s, 0 refuses at once.
	Grace *time.Duration `yaml:"grace"`

	// owner is the user id that may have chosen these settings besides root: they come from a file of the node.
	owner int
}

// AuditConfig says how audit records are kept. Only this file can say where.
type AuditConfig struct {
	// Dir is the folder of the segments; empty means audit below DataDir.
	Dir string `yaml:"dir"`
	// Durability is strict (a record is on disk before its operation answers) or relaxed (a power cut can lose 50 ms).
	Durability string `yaml:"durability"`
	// SegmentBytes is the size of a segment, which is written in advance; 0 means 64 MiB.
	SegmentBytes int64 `yaml:"segment_bytes"`
	// Searchable is how long segments stay plain text; then they are packed, and before when the disk gets full. 0 is for ever.
	Searchable time.Duration `yaml:"searchable"`
	// Keep is how long segments are kept at all; then they are removed, with a signed last word. 0 is for ever. Less than a day is for
	// development, as for KeysConfig.DestroyMinimum.
	Keep time.Duration `yaml:"keep"`
	// Witnesses cosign the log beside the other nodes.
	Witnesses []WitnessConfig `yaml:"witnesses,omitempty"`
	// Public has the API show checkpoints and tiles of all logs to everybody, without a token: hashes, and how many records there are.
	Public bool `yaml:"public,omitempty"`
	// Sinks are collectors that get a copy of each record.
	Sinks []SinkConfig `yaml:"sinks,omitempty"`
}

// How long new nodes keep their audit log. A configuration file without these values keeps all.
const (
	defaultSearchable = 90 * 24 * time.Hour
	defaultKeep       = 400 * 24 * time.Hour
)

// KeysConfig bounds the data keys held in memory, and how soon keys can be destroyed.
type KeysConfig struct {
	Cached int           `yaml:"cached"` // 0 means 10,000
	Idle   time.Duration `yaml:"idle"`   // 0 means 15 min
	// DestroyMinimum is the least waiting period of the destruction of a key version; absent means seven days. Less than a day
	// is for development: it needs a directory of SoftHSM2 tokens.
	DestroyMinimum *time.Duration `yaml:"destroy_minimum"`
}

// defaultDestroyMinimum is the waiting period of destructions when the configuration names none: docs/keys.md.
const defaultDestroyMinimum = 7 * 24 * time.Hour

func (c *KeysConfig) destroyMinimum() time.Duration {
	if c.DestroyMinimum == nil {
		return defaultDestroyMinimum
	}
	return *c.DestroyMinimum
}

// FIPSConfig says how algorithms are treated that are not FIPS-approved.
type FIPSConfig struct {
	// Mode is disabled (the default), preferred (approved algorithms are chosen where the appliance may choose, and it
	// warns of others) or enabled (others are refused, and the node starts only with a frozen Go Cryptographic Module in
	// its FIPS mode). The environment variable FIPS_MODE stands for an absent value, and may not contradict a present one.
	Mode string `yaml:"mode"`
}

// fipsVariable is the environment variable for the FIPS mode, as the public original has it.
const fipsVariable = "FIPS_MODE"

// mode returns the FIPS mode.
func (c *FIPSConfig) mode() (algs.Mode, error) {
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

// leastRequestMemory has room for two of the largest requests, and for those of administrators.
const leastRequestMemory = 64 << 20

func (c *LimitsConfig) validate() error {
	switch {
	case c.Connections < 0 || c.Connections > 0 && c.Connections < 16:
		return errors.New("limits.connections: must be at least 16")
	case c.Streams < 0 || c.Streams > 0 && c.Streams < 4:
		return errors.New("limits.streams: must be at least 4")
	case c.RequestMemoryBytes < 0 || c.RequestMemoryBytes > 0 && c.RequestMemoryBytes < leastRequestMemory:
		return fmt.Errorf("limits.request_memory_bytes: must be at least %d", leastRequestMemory)
	}
	return nil
}

// LogConfig says what the node's own log shows. It goes to standard error as JSON lines.
type LogConfig struct {
	Level string `yaml:"level"` // debug, info, warn or error; empty means info
}

const (
	defaultGrace    = 60 * time.Second
	defaultShutdown = 30 * time.Second
	tokenLabel      = "cryptoserve"
)

// Default returns a Config with everything set that has a default.
func Default() Config {
	grace := defaultGrace
	return Config{
		Version: ConfigVersion,
		DataDir: "/var/lib/cryptoserve",
		Listen:  "127.0.0.1:8443",
		HSM:     HSMConfig{TokenLabel: tokenLabel, Grace: &grace},
		Audit:   AuditConfig{Durability: "strict"},
		Log:     LogConfig{Level: "info"},

		ShutdownTimeout: defaultShutdown,
	}
}

// Load reads a config file over the defaults and validates it. What is wrong with its form (an unknown key, a key twice, a
// wrong type, a second document) is an error with its line, the first one only; wrong values are reported all at once.
func Load(path string) (Config, error) {
	c, err := parse(path)
	if err != nil {
		return c, err
	}
	if err := c.Validate(); err != nil {
		return c, fmt.Errorf("config %s: %w", path, err)
	}
	return c, nil
}

// Check does what Load does and also checks that the files that the config names are there and can be used. It does not
// log in to the token, and changes nothing.
func Check(path string) error {
	c, err := parse(path)
	if err != nil {
		return err
	}
	files := c
	if _, err := readIdentity(c.DataDir, identityFile); errors.Is(err, errUnprovisioned) && c.HSM.PINFile == "" {
		files.HSM.SoftHSMDir = "" // initial setup creates it
	}
	if err := errors.Join(c.Validate(), files.checkFiles()); err != nil {
		return fmt.Errorf("config %s: %w", path, err)
	}
	return nil
}

// parse reads a config file over the defaults and, where its data directory holds a node, over the settings that its first run gave it.
func parse(path string) (Config, error) {
	raw, err := readText(path, userfile.Config)
	if err != nil {
		return Default(), fmt.Errorf("config %s: %w", path, err)
	}
	c, err := Default().decode("config "+path, raw)
	if err != nil {
		return c, err
	}
	// A damaged identity is for the start of the node to report.
	if id, err := readIdentity(c.DataDir, identityFile); err == nil && len(id.Settings) > 0 {
		dir := c.DataDir
		c, err = withSettings(id.Settings, path, raw)
		c.HSM.owner = ownerOf(filepath.Join(dir, identityFile))
		return c, err
	} else if errors.Is(err, fs.ErrPermission) {
		return c, fmt.Errorf("config %s: the settings of the node's first run cannot be read: %w: run this as the user of the node, who must own its files", path, err)
	}
	c.file = path
	return c, nil
}

// withSettings reads the settings of a first run and then, over them, the text of a config file.
func withSettings(settings []byte, path string, raw []byte) (Config, error) {
	c, err := Default().decode("the settings of the first run", settings)
	if err != nil {
		return c, err
	}
	c, err = c.decode("config "+path, raw)
	c.file = path
	return c, err
}

// decode reads a text over c. What names it in errors.
func (c Config) decode(what string, raw []byte) (Config, error) {
	d := yaml.NewDecoder(bytes.NewReader(raw), yaml.Strict(), yaml.DisallowUnknownField(), durationsWithDays(raw))
	if err := d.Decode(&c); errors.Is(err, io.EOF) {
		return c, fmt.Errorf("%s: it is empty: check that it is the right file", what)
	} else if err != nil {
		return c, fmt.Errorf("%s: %s", what, yaml.FormatError(err, false, true))
	}
	if err := d.Decode(new(any)); !errors.Is(err, io.EOF) {
		return c, fmt.Errorf("%s: a second document begins where the file should end", what)
	}
	return c, nil
}

// Validate reports every wrong value at once, in the order of the fields.
func (c *Config) Validate() error {
	var problems []error
	bad := func(format string, args ...any) { problems = append(problems, fmt.Errorf(format, args...)) }
	if c.Version != ConfigVersion {
		bad("version: is %d, this program reads version %d", c.Version, ConfigVersion)
	}
	if !filepath.IsAbs(c.DataDir) {
		bad("data_dir: %q is not an absolute path", c.DataDir)
	}
	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		bad("listen: %q is not host:port", c.Listen)
	}
	if _, err := c.proxies(); err != nil {
		bad("proxies: %w", err)
	}
	problems = append(problems, c.TLS.problems()...)
	problems = append(problems, c.HSM.problems()...)
	notNegative := func(name string, d time.Duration) {
		if d < 0 {
			bad("%s: must not be negative", name)
		}
	}
	notNegative("hsm.wait", c.HSM.Wait)
	notNegative("hsm.probe_interval", c.HSM.ProbeInterval)
	notNegative("hsm.grace", c.HSM.grace())
	if err := c.Limits.validate(); err != nil {
		problems = append(problems, err)
	}
	if _, err := c.Audit.durability(); err != nil {
		bad("audit.durability: %w", err)
	}
	if c.Audit.Dir != "" && !filepath.IsAbs(c.Audit.Dir) {
		bad("audit.dir: %q is not an absolute path", c.Audit.Dir)
	}
	if c.Audit.SegmentBytes != 0 && c.Audit.SegmentBytes < 4<<20 {
		bad("audit.segment_bytes: must be at least 4194304")
	}
	notNegative("audit.searchable", c.Audit.Searchable)
	notNegative("audit.keep", c.Audit.Keep)
	switch keep := c.Audit.Keep; {
	case keep <= 0:
	case keep < 24*time.Hour && c.HSM.SoftHSMDir == "":
		bad("audit.keep: must be at least 24h, or 0 to keep all: less is for development, with hsm.softhsm_dir")
	case c.Audit.Searchable > keep:
		bad("audit.searchable: is longer than audit.keep, after which nothing is left to search")
	}
	problems = append(problems, witnessProblems(c.Audit.Witnesses)...)
	problems = append(problems, sinkProblems(c.Audit.Sinks, c.DataDir, c.auditDir())...)
	if c.Keys.Cached < 0 {
		bad("keys.cached: must not be negative")
	}
	notNegative("keys.idle", c.Keys.Idle)
	notNegative("keys.destroy_minimum", c.Keys.destroyMinimum())
	if c.Keys.destroyMinimum() < 24*time.Hour && c.HSM.SoftHSMDir == "" {
		bad("keys.destroy_minimum: must be at least 24h: less is for development, with hsm.softhsm_dir")
	}
	problems = append(problems, c.Cluster.problems()...)
	problems = append(problems, c.Backup.problems()...)
	if _, err := c.FIPS.mode(); err != nil {
		bad("fips.mode: %w", err)
	}
	if _, err := logLevel(c.Log.Level); err != nil {
		bad("log.level: %w", err)
	}
	problems = append(problems, c.Metrics.problems()...)
	problems = append(problems, c.SignIn.problems()...)
	notNegative("shutdown_timeout", c.ShutdownTimeout)
	return errors.Join(problems...)
}

// proxies returns the networks of the proxies.
func (c *Config) proxies() ([]net.IPNet, error) {
	list, err := realclientip.AddressesAndRangesToIPNets(c.Proxies...)
	if err != nil {
		return nil, fmt.Errorf("each must be an address, or a network such as 10.1.0.0/16: %w", err)
	}
	for _, n := range list {
		if ones, _ := n.Mask.Size(); ones == 0 {
			return nil, fmt.Errorf("%s is everybody, who could then claim any address: name the proxies", &n)
		}
	}
	return list, nil
}

// checkFiles reports every file that is not there or cannot be used. Validate has the fields that are empty.
func (c *Config) checkFiles() error {
	var problems []error
	bad := func(field string, err error) {
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", field, err))
		}
	}
	if c.HSM.Module != "" {
		info, err := os.Stat(c.HSM.Module)
		if err == nil && !info.Mode().IsRegular() {
			err = fmt.Errorf("%s is not a file", c.HSM.Module)
		}
		bad("hsm.module", err)
	} else {
		_, err := softhsm.Library()
		bad("hsm.module", err)
	}
	if filepath.IsAbs(c.HSM.Profile) {
		_, err := c.HSM.profile()
		bad("hsm.profile", err)
	}
	if c.HSM.PINFile != "" {
		pin, err := readPIN(c.HSM.PINFile)
		pin.Destroy()
		bad("hsm.pin_file", err)
	}
	for i, w := range c.Audit.Witnesses {
		_, err := w.client()
		bad(fmt.Sprintf("audit.witnesses[%d]", i), err)
	}
	if c.HSM.SOPINFile != "" {
		pin, err := readSecret(c.HSM.SOPINFile, "security officer's PIN")
		pin.Destroy()
		bad("hsm.so_pin_file", err)
	}
	if c.HSM.SoftHSMDir != "" {
		info, err := os.Stat(c.HSM.SoftHSMDir)
		if err == nil && !info.IsDir() {
			err = fmt.Errorf("%s is not a directory", c.HSM.SoftHSMDir)
		}
		bad("hsm.softhsm_dir", err)
	}
	bad("tls.certificate_file", c.checkCertificate())
	if c.Metrics.TokenFile != "" {
		token, err := c.Metrics.token()
		token.Destroy()
		bad("metrics.token_file", err)
	}
	problems = append(problems, sinkFileProblems(c.Audit.Sinks)...)
	problems = append(problems, c.Backup.fileProblems()...)
	problems = append(problems, c.SignIn.fileProblems()...)
	return errors.Join(problems...)
}

func (c *HSMConfig) grace() time.Duration {
	if c.Grace == nil {
		return defaultGrace
	}
	return *c.Grace
}

func (c *AuditConfig) durability() (audit.Durability, error) {
	switch c.Durability {
	case "", "strict":
		return audit.Strict, nil
	case "relaxed":
		return audit.Relaxed, nil
	default:
		return 0, fmt.Errorf("%q is neither strict nor relaxed", c.Durability)
	}
}

func (c *Config) auditDir() string {
	if c.Audit.Dir != "" {
		return c.Audit.Dir
	}
	return filepath.Join(c.DataDir, "audit")
}

const localhost = "localhost"

// names returns what the API certificate is good for.
func (c *Config) names() []string {
	names := slices.Clone(c.Names)
	if len(names) == 0 {
		names = []string{localhost}
	}
	host, _, err := net.SplitHostPort(c.Listen)
	host, _, _ = strings.Cut(host, "%") // a certificate cannot name an IPv6 zone
	switch {
	case err != nil, unspecified(host):
	case host == localhost && len(c.Names) == 0:
		names = append(names, "127.0.0.1", "::1")
	case !slices.Contains(names, host):
		names = append(names, host)
	}
	return names
}

// reached returns the host:port under which programs reach the API.
func (c *Config) reached() string {
	host, port, err := net.SplitHostPort(c.Listen)
	if ip := net.ParseIP(host); len(c.Names) > 0 || err != nil || host == "" || ip != nil && ip.IsUnspecified() {
		host = c.names()[0]
	}
	return net.JoinHostPort(host, port)
}

// write stores the config as a file that Load reads, in place of what is there.
func (c *Config) write(path string) error {
	raw, err := yaml.Marshal(c)
	if err != nil {
		return err
	}
	return atomicfile.Replace(path, raw)
}
