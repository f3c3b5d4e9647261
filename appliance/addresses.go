package appliance

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"time"

	"cryptoserve/appliance/config"
	"cryptoserve/appliance/finding"
)

// addressCheckInterval is how often a node resolves its own addresses. DNS may be incomplete when the node starts.
const addressCheckInterval = 5 * time.Minute

// chooseNamesOffline selects and prints the default names of a node that is created without a setup connection.
func (n *node) chooseNamesOffline(out io.Writer) (err error) {
	if n.cfg.InDrill() { // its clients are on this host
		return nil
	}

	n.cfg.ChooseDefaultNames(config.Locate(netip.Addr{}))
	if text := n.cfg.DescribeDefaultNames(); text != "" {
		_, err = fmt.Fprintln(out, text)
	}
	return err
}

// logConfigProblems logs what 'config check' rejects although the node attempts to start with it.
func (n *node) logConfigProblems() {
	for _, p := range n.cfg.StartupProblems() {
		n.log.Warn("invalid configuration setting", "problem", p.Error())
	}
}

// watchAddresses keeps the warnings about this node's addresses up to date. It logs the first warnings about the
// configuration.
func (n *node) watchAddresses(ctx context.Context) {
	for _, p := range n.config().Warnings(ctx) {
		n.log.Warn("questionable configuration setting", "problem", p.Error())
	}
	tick := time.NewTicker(addressCheckInterval)
	defer tick.Stop()
	for {
		n.addressWarnings.Store(new(n.config().AddressWarnings(ctx)))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// addressFindings reports the addresses that other hosts cannot reach, and a cluster.name that was not applied.
func (n *node) addressFindings() (list []finding.Finding) {
	if warnings := n.addressWarnings.Load(); warnings != nil {
		for _, p := range *warnings {
			list = append(list, finding.Finding{
				Code: "address-unreachable", Detail: "Setting " + p.Key + ": " + p.Err.Error() + ".",
				NextStep: "Correct the name or the setting, and restart the node; see operate/addresses.md.",
			})
		}
	}
	if name := n.cfg.Cluster.Name; name != "" && n.engine.Admission.HasLease() {
		if err := n.engine.Nodes.CheckMemberName(n.identity.NodeID, name); err != nil {
			list = append(list, finding.Finding{
				Code: "name-not-applied", Detail: "The node keeps its previous name: " + err.Error() + ".",
				NextStep: "Resolve the cause or change cluster.name, and restart the node.",
			})
		}
	}
	return list
}

// dialedAddresses describes where this node dials each of the other members.
func (n *node) dialedAddresses() (list []string) {
	for _, m := range n.peers.Others() {
		address, ok := n.cluster.Address(m.ID)
		if !ok {
			address = m.Address
		}
		if moved := n.cfg.Cluster.AddressMap[address]; moved != "" {
			address = moved + " (instead of " + address + ")"
		}
		list = append(list, cmp.Or(m.Name, m.ID)+" at "+address)
	}
	return list
}
