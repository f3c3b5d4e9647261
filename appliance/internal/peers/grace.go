package peers

import (
	"context"
	"crypto/tls"
	"time"

	"cryptoserve/appliance/internal/pki"
	"cryptoserve/cluster/transport"
)

// Grace describes how a node rides out an HSM outage. With the zero value, it endorses no grace key.
type Grace struct {
	Period    time.Duration // hsm.grace
	DownSince func() (since time.Time, down bool)
	Sealing   func() bool
}

// Over reports whether the node must stop using its grace key.
func (g Grace) Over() bool {
	if g.Period == 0 || g.Sealing() {
		return true
	}

	since, down := g.DownSince()
	return down && time.Since(since) >= g.Period
}

// portGrace implements transport.Grace.
type portGrace struct {
	Grace
	pki *pki.Manager
}

func (g portGrace) Length() time.Duration { return g.Period }

func (g portGrace) NewKey() (*tls.Certificate, error) { return g.pki.NewGraceKey() }

func (g portGrace) HSMDown() bool {
	_, down := g.DownSince()
	return down
}

// MaintainEndorsements renews the endorsements of the peers' grace keys, and withdraws this node's when its grace period
// is over. It runs until ctx is canceled.
func (s *Service) MaintainEndorsements(ctx context.Context) {
	if s.Standalone() {
		return
	}

	for tick := time.Tick(time.Second); ; {
		if s.grace.Over() {
			s.port.WithdrawEndorsement(ctx)
		}

		// A failure is usual: the peer may be down, or have no grace period.
		fanOut(s.Others(), func(m Member) error {
			return s.port.RenewEndorsement(ctx, transport.Peer{ID: m.ID, Address: m.Address})
		})

		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}
