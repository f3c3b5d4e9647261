package quota

import "net/netip"

// Caller identifies the accounts that a resource is charged to. Empty fields are ignored.
type Caller struct {
	// Network is the network of an unauthenticated caller (NetworkOf). The other fields are then empty.
	Network string
	Subject string // application or user ID
	Creator string // ID of the user who created the application; the two share a quota
	Tenant  string
	// Privileged allows use of the capacity reserved for administrators and operators.
	Privileged bool
}

// level is the kind of party that usage is charged to: a network, subject, creator or tenant.
type level uint8

const (
	network level = iota
	subject
	creator
	tenant
	levels
)

// levelNames describes each account level in quota errors.
var levelNames = [levels]string{network: "this network address", subject: "this caller",
	creator: "the creator of this application", tenant: "this tenant"}

// accounts returns a caller's accounts, narrowest first. A user counts as their own creator.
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

// NetworkOf returns the part of an address, with or without a port, that identifies one caller: the whole IPv4 address,
// or the /64 prefix of an IPv6 address, because a single host can use its entire /64.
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
