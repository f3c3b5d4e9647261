package settings

import (
	"context"
	"net"
	"slices"
)

const (
	keyServiceName   = "service_name"
	keyPreviousNames = "previous_service_names"
)

// keepServiceNames adds a service name that the proposal replaces to previous_service_names, so that its clients still
// pass the TLS handshake.
func (s *Service) keepServiceNames(ctx context.Context, p *settingsProposal) {
	kept, isList := p.next[keyPreviousNames].([]any)
	if !slices.Contains(p.before.Changed(p.next), keyServiceName) || !isList && p.next[keyPreviousNames] != nil {
		return // the nodes reject a value that is no list
	}
	next := serviceHost(p.next[keyServiceName])
	for _, name := range s.serviceHosts(ctx, p) {
		switch {
		case name == "" || name == next || slices.Contains(kept, any(name)):
		case p.request == nil: // an approval cannot change the request
			kept = append(slices.DeleteFunc(kept, func(other any) bool { return other == next }), name)
			p.next[keyPreviousNames] = kept
		default:
			p.advisories = append(p.advisories, "Clients that use the name "+name+" will fail the TLS handshake. To "+
				"keep it working, add it to names in each node's configuration file.")
		}
	}
}

// serviceHosts returns the cluster's service name, or else those that the nodes have from their initial setup.
func (s *Service) serviceHosts(ctx context.Context, p *settingsProposal) (names []string) {
	if current := p.before[keyServiceName]; current != nil {
		return []string{serviceHost(current)}
	}
	for _, n := range s.nodeSettings(ctx) {
		if r := n.Report; r != nil && r.Visible[keyServiceName] != "unset" && !slices.Contains(r.Overridden, keyServiceName) {
			names = append(names, serviceHost(r.Visible[keyServiceName]))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// serviceHost returns a service name without its port.
func serviceHost(value any) string {
	name, _ := value.(string)
	if host, _, err := net.SplitHostPort(name); err == nil {
		return host
	}
	return name
}
