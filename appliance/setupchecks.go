package appliance

import (
	"context"
	"fmt"
	"net"

	"cryptoserve/appliance/internal/host"
)

// trySettings runs the checks that init and join share. Anything that a restart or a reload would reject fails here,
// before the node saves a setting or spends an invitation.
func (s *setup) trySettings(ctx context.Context, t *trial, c *Config, answers map[string]any) {
	if t.wrong(c.Validate()); len(t.problems) > 0 { // the rest would fail for the same reasons
		return
	}
	if c.DataDir != s.cfg.DataDir {
		t.problem("config.data_dir", "has changed since the node started: restart the node first")
		return
	}
	t.retention(c, answers)
	t.wrong(c.CheckNewNode())
	s.tryAddresses(ctx, t, c)
	if err := fipsPossible(c); err != nil {
		t.wrong(fmt.Errorf("fips.mode: %w", err))
	}
	s.tryBackups(ctx, t, c)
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
		l, err := host.ListenTCP(ctx, address)
		if err != nil {
			t.problem(setting, host.WithAdvice(err, c.DataDir).Error())
			return
		}
		open = append(open, l)
	}
	if c.Listen != s.cfg.Listen { // otherwise the setup server has it open
		var err error
		if open, err = host.Listen(ctx, c.Listen); err != nil {
			t.wrong(fmt.Errorf("listen: %w", host.WithAdvice(err, c.DataDir)))
		}
	}
	// A node that waits for its confirmation has its cluster port open.
	if c.Cluster.Listen != "" && (s.made == nil || s.made.cfg.Cluster.Listen != c.Cluster.Listen) {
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
	host, _, err := net.SplitHostPort(c.Cluster.AdvertisedAddress(c.Cluster.Listen))
	if err != nil {
		return // Validate has reported it
	}
	if _, err := net.DefaultResolver.LookupHost(ctx, host); err != nil {
		t.note("config.cluster", "Other nodes will connect to %s, which this host cannot resolve: %v.", host, err)
	}
}
