package quota

import "net/netip"

// Caller identifies the accounts that a resource is charged to. Empty names do not count.
type Caller struct {
	// Network is the network of an unauthenticated caller (NetworkOf). The other fields are then empty.
	Network string
	Subject string // id of an application or user
	Creator string // id of the user who created the application: they share one account
	Tenant  string
	// Privileged gives access to the reserve: for administrators and operators.
	Privileged bool
}

// level is the kind of an account.
type level uint8

const (
	network level = iota
	subject
	creator
	tenant
	levels
)

// levelNames names the account that is over its share, in a refusal.
var levelNames = [levels]string{network: "this network address", subject: "this subject",
	creator: "the user who made this application", tenant: "this tenant"}

// accounts returns the accounts of a caller, the narrowest first. Users are their own makers.
func (c *Caller) accounts() (list [levels - 1]account, n int) {
	add := func(l level, name string) {
		if name != "" {
			list[n] = account{l, name}
			n++
		}
	}
	if c.Subject == "" {
		add(network, c.Network)
		return list, n
	}
	add(subject, c.Subject)
	if c.Creator == "" {
		add(creator, c.Subject)
	} else {
		add(creator, c.Creator)
	}
	add(tenant, c.Tenant)
	return list, n
}

// NetworkOf returns what of an address, with or without a port, counts as one caller: of IPv6 the first 64 bits, for a host has all
// the others.
func NetworkOf(address string) string {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		p, perr := netip.ParseAddrPort(address)
		if perr != nil {
			return address
		}
		ip = p.Addr()
	}
	if ip.Unmap().Is4() {
		return ip.Unmap().String()
	}
	if p, err := ip.WithZone("").Prefix(64); err == nil {
		return p.String()
	}
	return ip.String()
}
