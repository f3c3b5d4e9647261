package quota

import "net/netip"

// Caller identifies the parties whose quotas are charged when a request uses a resource. Empty fields are ignored.
type Caller struct {
	// Network is the address or IPv6 prefix of an unauthenticated caller (see NetworkOf). If it is set, the other
	// fields are empty.
	Network string
	Subject string // application or user ID
	Creator string // user who created the application; shares a quota with it
	Tenant  string
	// Privileged allows use of the capacity reserved for administrators and operators.
	Privileged bool
}

// level is the kind of party that usage is charged to: a network address, a subject, the user who created the subject,
// or a tenant.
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

// accounts returns the quota accounts that a caller is charged to. An unauthenticated caller is charged to its network
// address. Any other caller is charged to the subject, the user who created the subject, and the tenant, in that order.
// A user counts as their own creator.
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
