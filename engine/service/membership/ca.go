package membership

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/service/masterkeys"
	"cryptoserve/engine/service/nodes"
	"cryptoserve/engine/usecase"
)

const opAuthority = "engine.ca"

// clientUpdates lists where clients keep the CA certificates. No client reads them again while it runs.
const clientUpdates = "Update the ca field of each credential file, and the CA files of the PKCS#11 module, the KMS " +
	"plugin, KMIP and Vault clients, Prometheus and load balancers. Restart those programs, SDK applications and " +
	"every program that loads the module, and log in again with --ca. See operate/ca.md."

// AuthorityChange is the result of one step of a CA rotation.
type AuthorityChange struct {
	Certificates [][]byte // DER CA certificates that clients must trust, active CA first
	NextStep     string
}

// ReplaceAuthority rotates the CA that issues API certificates, in two steps. The first call, with use=false, creates a
// CA with a new key but does not activate it, so that clients can add it to their trust stores. The second call, with
// use=true, switches the nodes to that CA.
func (s *Service) ReplaceAuthority(ctx context.Context, c *usecase.Call, use bool) (*AuthorityChange, error) {
	r := c.Begin(rbac.RotateCA)
	r.Cause = "made"
	if use {
		r.Cause = "used"
	}
	err := s.base.ChangeAs(ctx, c, &r, rbac.RotateCA, func(*entity.User) (command.Command, error) {
		record := s.store.View().Cluster()
		switch {
		case s.config.NewAuthority == nil:
			return nil, nodes.ErrClusterUnavailable
		case use && record.NextAuthority == nil:
			return nil, fault.New(fault.Conflict, opAuthority, "no new CA is pending; run 'cryptoserve cluster rotate-ca' first")
		case use:
			generation := keys.AuthorityUnder(record.NextAuthority.Key)
			if err := masterkeys.CheckAuthorityReachedStandbys(s.store.View(), generation); err != nil {
				return nil, err
			}
			return command.UseAuthority{At: s.now().UnixMilli()}, nil
		case record.NextAuthority != nil:
			return nil, fault.New(fault.Conflict, opAuthority, "a new CA is already pending; distribute the "+
				"output of 'cryptoserve cluster ca' to all clients, then run 'cryptoserve cluster rotate-ca "+
				"--use'")
		}
		next, err := s.config.NewAuthority(ctx)
		if err != nil {
			return nil, err
		}
		return command.PrepareAuthority{Next: next}, nil
	})
	if err != nil {
		return nil, err
	}
	out := &AuthorityChange{Certificates: s.trustedCAs()}
	if use {
		out.NextStep = "All nodes will present certificates from the new CA within a minute. Clients can then " +
			"stop trusting the previous CA, which 'cryptoserve cluster ca' now omits. " + clientUpdates
	} else {
		out.NextStep = "Give every client both CAs, which 'cryptoserve cluster ca' prints. " + clientUpdates +
			" Then run 'cryptoserve cluster rotate-ca --use'."
	}
	return out, nil
}

// trustedCAs returns the CA certificates that clients must trust: the active API CA, followed by the pending CA, if any.
func (s *Service) trustedCAs() [][]byte {
	record := s.nodes.ClusterRecord()
	if record == nil {
		return nil
	}
	list := [][]byte{record.CACertificate}
	if record.APIAuthority != nil {
		list[0] = record.APIAuthority.Certificate
	}
	if record.NextAuthority != nil {
		list = append(list, record.NextAuthority.Certificate)
	}
	return list
}
