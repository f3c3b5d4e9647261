package appliance

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"os"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

const (
	// announceRetry is the time between two tries of a node to say where it is.
	announceRetry = time.Second
)

// self is this node's record.
func (n *node) self() directory.Member {
	m := directory.Member{
		ID: n.identity.NodeID, Name: n.nodeName(), API: n.cfg.Listen, CommandVersion: command.Newest(), Program: Version,
	}
	if n.network != nil {
		m.Address = n.cfg.Cluster.AdvertisedAddress(n.network.Addr())
	} else {
		m.Address, m.API = directory.StandaloneAddress, "" // clients have no other node to fail over to
	}
	if der, err := x509.MarshalPKIXPublicKey(n.hsm.NodeSigner().Public()); err == nil {
		m.Key = sha256.Sum256(der)
	}
	return m
}

// standalone returns engine.Config.Standalone.
func (n *node) standalone() func() directory.Member {
	if n.network != nil {
		return nil
	}
	return n.self
}

func (n *node) nodeName() string {
	if n.cfg.Cluster.Name != "" {
		return n.cfg.Cluster.Name
	}
	return cmp.Or(hostName(), n.identity.NodeID)
}

// hostName is what the machine is called, empty when nobody could call a node so.
func hostName() string {
	if host, err := os.Hostname(); err == nil && len(host) <= config.MaxNodeName {
		return host
	}
	return ""
}

// announce brings this node's record up to date, and tries until that succeeds.
func (n *node) announce(ctx context.Context) {
	if n.network == nil && len(n.cluster.View().ActiveMembers()) != 1 {
		return // a standalone node registers on demand
	}
	n.awaitOthers(ctx)
	for ctx.Err() == nil {
		err := n.engine.AnnounceMember(ctx, n.engine.ApplianceCall("start", ""), n.self())
		if err == nil || fault.Of(err) == fault.Forbidden {
			if err != nil {
				n.log.Error("the cluster does not know this node", "error", err)
			}
			return
		}
		n.log.Warn("this node's address could not be recorded in the cluster; retrying", "error", err)
		select {
		case <-ctx.Done():
		case <-time.After(announceRetry):
		}
	}
}

// keepMembers writes down who the members are, for the next start.
func (n *node) keepMembers() {
	if n.network == nil {
		return
	}
	if err := n.members.save(); err != nil {
		n.log.Warn("the list of members could not be written; the next start uses the one before", "error", err)
	}
}
