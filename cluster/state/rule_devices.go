package state

import (
	"net/netip"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func createDevice(txn *memdb.Txn, c command.CreateDevice) command.Outcome {
	d := c.Device
	undecided := d.State == entity.DevicePending && d.User == "" && d.Tenant == ""
	switch {
	case !validKey(d.UserCode) || !undecided || d.ExpiresAt <= d.CreatedAt:
		return rejection(fault.Malformed, "the sign-in is not valid")
	case first[entity.Device](txn, tableDevices, indexID, string(d.Hash[:])) != nil,
		first[entity.Device](txn, tableDevices, indexCode, d.UserCode) != nil:
		return rejection(fault.Conflict, "the sign-in exists already")
	}

	var ended []*entity.Device
	for old := range scan[entity.Device](txn, tableDevices, indexTime, entity.Span{}) {
		if old.ExpiresAt >= d.CreatedAt {
			break
		}
		ended = append(ended, old)
	}

	full := countKeys(txn, tableDevices, indexID, "")-len(ended) >= maxDevices
	switch {
	case full && !since3(txn):
		return rejection(fault.RateLimited, "too many sign-ins wait: try again later")
	case full:
		waiting := all[entity.Device](txn, tableDevices, indexID)
		evicted := pickEviction(pendingDevices(waiting, d.CreatedAt), networkOf(d.Source), maxDevices, 0)
		if evicted != nil {
			ended = append(ended, evicted)
		}
	}

	for _, old := range ended {
		drop(txn, tableDevices, old)
	}
	put(txn, tableDevices, &d)
	return accepted
}

// pendingDevices returns the device logins that are undecided and unexpired at the given time. Each is paired with the
// network that it came from, so that limits can apply per network.
func pendingDevices(list []*entity.Device, at int64) []pendingRecord[entity.Device] {
	var pending []pendingRecord[entity.Device]
	for _, d := range list {
		if d.State == entity.DevicePending && d.ExpiresAt >= at {
			pending = append(pending, pendingRecord[entity.Device]{d, networkOf(d.Source), d.CreatedAt})
		}
	}
	return pending
}

// networkOf returns the part of an address that identifies one caller. For IPv6 that is the /64 prefix, because a
// single host can use all addresses in it.
func networkOf(address string) string {
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Unmap().Is4() {
		return address
	}

	network, err := ip.WithZone("").Prefix(64)
	if err != nil {
		return address
	}
	return network.String()
}

func decideDevice(txn *memdb.Txn, c command.DecideDevice) command.Outcome {
	d := first[entity.Device](txn, tableDevices, indexCode, c.UserCode)
	u := userOf(txn, c.Tenant, c.User)
	awaitsDecision := d != nil && d.State == entity.DevicePending && d.ExpiresAt > c.At

	switch {
	case u == nil:
		return userNotFound
	case !maySignIn(txn, u):
		return disabledUser
	case u.Service:
		return notInteractive
	case !awaitsDecision:
		return rejection(fault.NotFound, "no sign-in waits under this code")
	}

	next := *d
	next.State = entity.DeviceDenied
	next.User = u.ID
	next.Tenant = u.Tenant
	next.Passkey = c.Passkey
	if since4(txn) {
		next.SessionEnds = c.SessionEnds
	}
	if c.Approve {
		next.State = entity.DeviceApproved
	}

	put(txn, tableDevices, &next)
	return accepted
}

// redeemDevice exchanges an approved device login for a session. The approving user and their tenant must still exist
// and be enabled.
func redeemDevice(txn *memdb.Txn, c command.RedeemDevice) command.Outcome {
	d := first[entity.Device](txn, tableDevices, indexID, string(c.Hash[:]))
	redeemable := d != nil && d.State == entity.DeviceApproved && d.ExpiresAt > c.Session.CreatedAt
	if !redeemable {
		return unauthenticated("device", "the sign-in is unknown, used or over")
	}

	u := userOf(txn, d.Tenant, d.User)
	if u == nil || !maySignIn(txn, u) {
		return unauthenticated("device", "the sign-in is unknown, used or over")
	}

	s := c.Session
	s.User = u.ID
	s.Tenant = u.Tenant
	s.Passkey = d.Passkey
	if out := createSession(txn, command.CreateSession{Session: s}); out.Refused != 0 {
		return out
	}

	drop(txn, tableDevices, d)
	return accepted
}
