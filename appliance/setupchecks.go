package appliance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"cryptoserve/engine/sys/atomicfile"
)

// trySettings runs the checks that init and join share. Anything that a restart or a reload would reject fails here,
// before the node saves a setting or spends an invitation.
func (s *setup) trySettings(ctx context.Context, t *trial, c *Config, answers map[string]any) {
	if t.wrong(c.Validate()); len(t.problems) > 0 { // the rest would fail for the same reasons
		return
	}
	if c.DataDir != s.config.DataDir {
		t.problem("config.data_dir", "has changed since the node started: restart the node first")
		return
	}
	t.retention(c, answers)
	t.wrong(c.checkNewNode())
	s.tryAddresses(ctx, t, c)
	t.wrong(prefixed("fips.mode", fipsPossible(c)))
	s.tryBackups(ctx, t, c)
}

// checkNewNode is checkFiles for a node that does not exist yet. It skips the files that setup creates and the backup
// targets, and verifies that the node can create its directories and its certificate.
func (c *Config) checkNewNode() error {
	existing := *c
	existing.Backup = BackupConfig{}
	for _, path := range []*string{&existing.HSM.SoftHSMDir, &existing.HSM.PINFile, &existing.HSM.SOPINFile} {
		if slices.Contains(c.HSM.madeFiles(), *path) {
			*path = ""
		}
	}
	problems := []error{existing.checkFiles(), prefixed("audit.dir", canWrite(c.auditDir()))}
	if !c.HSM.ownToken() {
		problems = append(problems, prefixed("hsm.softhsm_dir", canWrite(c.HSM.SoftHSMDir)))
	}
	_, err := temporaryCertificate(c.names())
	return errors.Join(append(problems, prefixed("names", err))...)
}

// canWrite verifies that the node can write to a directory, or create it.
func canWrite(dir string) error {
	existing, err := dir, unix.Access(dir+"/.", unix.W_OK|unix.X_OK)
	for errors.Is(err, fs.ErrNotExist) && existing != filepath.Dir(existing) {
		existing = filepath.Dir(existing)
		err = unix.Access(existing+"/.", unix.W_OK|unix.X_OK)
	}
	return unwritable(dir, existing, err)
}

// unwritable explains why the node cannot write to dir, whose closest existing ancestor is existing. The fix never
// applies to an ancestor, which may be a system directory.
func unwritable(dir, existing string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, unix.EROFS) {
		return atomicfile.Explain(&fs.PathError{Op: "mkdir", Path: dir, Err: err})
	}
	if existing == dir {
		return fmt.Errorf("the node cannot write to %s: %w; use a directory that the service account owns, "+
			"then run the same command again", dir, err)
	}
	return fmt.Errorf("the node cannot write to %s: %w; create %s with the service account as its owner, or choose "+
		"another location", existing, err, dir)
}

// tryAddresses opens all ports together, so that two settings with the same port fail as they would on a start.
func (s *setup) tryAddresses(ctx context.Context, t *trial, c *Config) {
	var open []net.Listener
	defer func() {
		for _, l := range open {
			_ = l.Close() // nobody has connected
		}
	}()
	try := func(setting, address string) {
		l, err := listenTCP(ctx, address)
		if err != nil {
			t.problem(setting, advised(err, c.DataDir).Error())
			return
		}
		open = append(open, l)
	}
	if c.Listen != s.config.Listen { // otherwise the setup server has it open
		var err error
		open, _, err = c.listen(ctx)
		t.wrong(prefixed("listen", advised(err, c.DataDir)))
	}
	// A node that waits for its confirmation has its cluster port open.
	if c.Cluster.Listen != "" && (s.made == nil || s.made.config.Cluster.Listen != c.Cluster.Listen) {
		try("config.cluster.listen", c.Cluster.Listen)
	}
	if c.Metrics.Listen != "" {
		try("config.metrics.listen", c.Metrics.Listen)
	}
	if c.Cluster.Listen == "" {
		t.note("config.cluster", "There is no cluster port, so no other node can join. "+
			"Add cluster.listen to the configuration file when you want one.")
		return
	}
	host, _, err := net.SplitHostPort(c.Cluster.advertised(c.Cluster.Listen))
	if err != nil {
		return // Validate has reported it
	}
	if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
		t.note("config.cluster", "Other nodes will connect to %s, which this host cannot resolve: %v.", host, err)
	}
}
