package setup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/ceremony"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine/backupfile"
	"cryptoserve/engine/record/clustersettings"
	"cryptoserve/engine/sys/stall"
)

// Validator checks setup input for an unprovisioned node.
type Validator struct {
	// Base is the configuration that the node was started with. Its API address is in use by the setup server.
	Base *config.Config
	// Location determines the default names of the API certificate.
	Location config.Location
	// OpenClusterPort is set if an earlier, unconfirmed setup attempt is still listening on its cluster.listen address.
	// It holds that address, and the validator does not try to listen on it.
	OpenClusterPort string
	Log             *slog.Logger
}

// Result is validated input.
type Result struct {
	// Config combines the input with the configuration file.
	Config config.Config
	// Settings is the setup input plus the defaults for a new node, in the form stored in the node's identity.
	Settings json.RawMessage
	// Notes are warnings and hints for the operator.
	Notes []wire.AnswerNote
	// Cluster is the first revision of the cluster settings, which Config includes. It may be empty.
	Cluster clustersettings.Values
	// Prometheus is nil unless Cluster enables metrics.
	Prometheus *wire.PrometheusJob
	// EnterFIPS is true if the process must restart in FIPS mode before it generates keys.
	EnterFIPS bool
}

// Version is the first-run.yaml version that this build reads.
const Version = 1

// CheckFirstRun validates the input of initial setup. The returned error has one field entry for each problem.
func (v *Validator) CheckFirstRun(ctx context.Context, in *wire.FirstRun) (Result, error) {
	found := &checks{notes: []wire.AnswerNote{}}
	if in.Version != Version {
		found.problem("version", fmt.Sprintf("%d is not supported; use %d", in.Version, Version))
	}
	custodians, err := ceremony.ParsePlan(in)
	if err != nil {
		found.problem("custodians", fmt.Sprintf("must be a threshold such as '3 of 5', the content of a "+
			"ceremony.pem from 'cryptoserved custodians new DIR', or %q; without custodians, losing all HSMs loses "+
			"all data", wire.NoCustodians))
	}
	found.owners(in.Owners)
	found.dualControl(in.DualControl, len(in.Owners))
	if err := host.CheckClock(host.Now()); err != nil {
		found.problem("clock", err.Error())
	}
	found.clock(host.ReadClock())
	before := len(found.problems)
	node := v.expand(found, in.Config, in.Host)
	values := found.clusterValues(node, in)
	if len(found.problems) > before {
		return Result{}, found.err()
	}
	given := config.SettingNames(node.input) // MergeSettings adds defaults
	c, settings, err := v.Base.MergeSettings(node.input)
	if err != nil {
		found.settingProblems(err)
		return Result{}, found.err()
	}
	c.ChooseDefaultNames(v.Location)
	if len(values) > 0 && c.Validate() == nil { // otherwise checkSettings reports the node's own problems
		layered, err := c.WithCluster(values)
		if err = cmp.Or(c.CheckCluster(values), err); err != nil {
			found.clusterProblems(err)
			return Result{}, found.err()
		}
		c = *layered
		found.ignored(&c, given)
	}
	v.checkSettings(ctx, found, &c, node.input)
	found.openProviders(&c, values)
	found.auditDisk(&c)
	if in.Host != nil && !slices.Contains(c.CertificateNames(), in.Host.Name) {
		found.warn("host.name", "The API certificate ignores host.name, because 'names' is set. Add the name there.")
	}
	if c.FIPS.ValidatedOnly && custodians.New() {
		found.problem("custodians", "secret sharing is not an approved service, and fips.validated_only is set; run "+
			"'cryptoserved custodians new DIR' on an offline host and use its ceremony.pem")
	}
	if len(found.problems) == 0 { // probe these last, because a wrong password or PIN uses up a login attempt
		found.servers(ctx, &c)
		found.hsm(ctx, &c, custodians.Wanted())
	}
	return Result{
		Config: c, Settings: settings, Notes: found.notes, Cluster: values,
		Prometheus: prometheusJob(&c, values, in.PrometheusTargets), EnterFIPS: found.enterFIPS,
	}, found.err()
}

// expand returns the node settings of the input, including those that h stands for if it is not nil.
func (v *Validator) expand(found *checks, input map[string]any, h *wire.SetupHost) nodeSettings {
	s := nodeSettings{input: input}
	if s.input == nil {
		s.input = map[string]any{}
	}
	s.file, _ = v.Base.FileSettings() // MergeSettings reports the error
	if h != nil {
		found.expandHost(s, h, v.Base.DataDir)
	}
	return s
}

// CheckJoin validates the input of a join. The returned error has one field entry for each problem.
func (v *Validator) CheckJoin(ctx context.Context, in *wire.JoinCluster) (Result, error) {
	found := &checks{}
	if in.Version != Version {
		found.problem("version", "must be 1")
	}
	node := v.expand(found, in.Config, in.Host)
	if len(found.problems) > 0 {
		return Result{}, found.err()
	}
	c, settings, err := v.Base.MergeSettings(node.input)
	if err != nil {
		found.settingProblems(err)
		return Result{}, found.err()
	}
	c.ChooseDefaultNames(v.Location)
	v.checkSettings(ctx, found, &c, node.input)
	if c.Cluster.Listen == "" {
		found.problem("config.cluster.listen", "is required so that the other nodes can reach this node")
	}
	return Result{Config: c, Settings: settings, Notes: found.notes}, found.err()
}

// checkSettings runs the checks that initial setup and a join have in common. Any setting that a restart or a reload
// would reject fails here, before the node saves its settings or uses up an invitation code.
func (v *Validator) checkSettings(ctx context.Context, found *checks, c *config.Config, input map[string]any) {
	if found.settingProblems(c.Validate()); len(found.problems) > 0 { // the rest would fail for the same reasons
		return
	}
	if c.DataDir != v.Base.DataDir {
		found.problem("config.data_dir", "has changed since the node started: restart the node first")
		return
	}
	found.retention(c, input)
	found.settingProblems(c.CheckNewNode())
	for _, warning := range c.Warnings(ctx) {
		field, detail := describe(warning)
		found.note(field, "Setting %s: %s.", warning.Key, detail)
	}
	if text := c.DescribeDefaultNames(); text != "" {
		found.note("config.names", "%s", text)
	}
	v.checkAddresses(ctx, found, c)
	found.fips(c)
	v.checkBackups(ctx, found, c)
}

// checkAddresses opens all ports at the same time to detect two settings that use the same port.
func (v *Validator) checkAddresses(ctx context.Context, found *checks, c *config.Config) {
	var open []net.Listener
	defer func() {
		for _, l := range open {
			_ = l.Close() // no connections yet
		}
	}()
	try := func(setting, address string) {
		l, err := host.ListenTCP(ctx, address)
		if err != nil {
			found.problem(setting, host.WithAdvice(err, c.DataDir).Error())
			return
		}
		open = append(open, l)
	}
	if c.Listen != v.Base.Listen { // otherwise the setup server has it open
		address := c.Listen
		if name, port, _ := net.SplitHostPort(address); strings.HasSuffix(v.Base.Listen, ":"+port) {
			address = net.JoinHostPort(name, "0") // the setup server releases the port first
		}
		var err error
		if open, err = host.Listen(ctx, address); err != nil {
			found.problem("config.listen", host.WithAdvice(err, c.DataDir).Error())
		}
	}
	if c.Cluster.Listen != "" && c.Cluster.Listen != v.OpenClusterPort {
		try("config.cluster.listen", c.Cluster.Listen)
	}
	if c.Metrics.Listen != "" {
		try("config.metrics.listen", c.Metrics.Listen)
	}
	if c.KMIP.Listen != "" {
		try("config.kmip.listen", c.KMIP.Listen)
	}
	if c.Cluster.Listen == "" {
		found.note("config.cluster", "No cluster port is configured, so no other node can join. Set "+
			"cluster.listen in the configuration file to add nodes later.")
	}
}

// checkBackups writes and deletes a test file in each backup target.
func (v *Validator) checkBackups(ctx context.Context, found *checks, c *config.Config) {
	ctx, cancel := context.WithTimeout(ctx, stall.Limit)
	defer cancel()
	targets, err := c.Backup.Open(c.DataDir, v.Log)
	if err != nil {
		found.problem("config.backup", host.WithAdvice(err, c.DataDir).Error())
		return
	}
	for i, target := range targets {
		name := fmt.Sprintf("config.backup.targets[%d]", i)
		if err := config.ProbeTarget(ctx, target.Storage); err != nil {
			found.problem(name, host.WithAdvice(err, c.Backup.Targets[i].Directory).Error())
		}
		if onHost(ctx, target.Storage) && found.derived(name) && !c.Backup.Targets[i].Inside(c.DataDir) {
			found.note(name, "This directory is not a mounted share, so its backups would be lost with this host.")
		}
		if below, err := filepath.Rel(c.DataDir, c.Backup.Targets[i].Directory); err == nil &&
			filepath.IsLocal(below) && c.Backup.Targets[i].S3 == nil {
			found.note(name, "This target is inside the data directory, so its backups would be lost with that "+
				"disk. Add an external target to backup.targets in the configuration file.")
		}
	}
}

// onHost reports whether a target is known to be a directory on one of the host's own disks.
func onHost(ctx context.Context, target backupfile.Target) bool {
	d, isDirectory := target.(*backupfile.Directory)
	if !isDirectory {
		return false
	}
	mounted, err := d.Mounted(ctx)
	return err == nil && !mounted
}

// openProviders rejects default roles that any account at a public provider would get.
func (k *checks) openProviders(c *config.Config, cluster clustersettings.Values) {
	section := "config"
	if cluster[clustersettings.KeyProviders] != nil && !c.LoginProviders().Overridden {
		section = clusterSection
	}

	for i, p := range c.SignIn.Definitions() {
		if p.OpenDefaults() != "" {
			k.problem(fmt.Sprintf("%s.%s[%d].default_roles", section, clustersettings.KeyProviders, i), p.OpenDefaultsProblem())
		}
	}
}
