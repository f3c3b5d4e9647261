// Package incident plans the response to an incident: what the act will end, what stays, and what is left for a person to do. Each
// incident has a file with a function that reads the records and returns a Plan. Nothing here changes records or checks rights.
package incident

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"

	"cryptoserve/engine/format/lp"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
)

// Plan is the response to an incident.
type Plan struct {
	Incident  string // application, person, node or recovery
	ID        string // of the application, user or node
	Name      string
	Revoked   []Item
	Unchanged []Item
	FollowUps []Item
}

// Item is one kind of thing in a plan.
type Item struct {
	Description string
	// Names lists the things concerned by id or name; nil if they are not listed.
	Names []string
	// Command is the command for the next step, or empty.
	Command string
}

// Digest identifies the plan, so that an act can require the plan that its caller has seen.
func (p *Plan) Digest() string {
	b := lp.Append(lp.Append(lp.Append(lp.Append(nil, "cryptoserve/incident/1"), p.Incident), p.ID), p.Name)
	for _, list := range [][]Item{p.Revoked, p.Unchanged, p.FollowUps} {
		b = lp.Append(b, fmt.Sprint(len(list)))
		for _, i := range list {
			b = lp.Append(lp.Append(lp.Append(b, i.Description), i.Command), fmt.Sprint(len(i.Names)))
			for _, thing := range i.Names {
				b = lp.Append(b, thing)
			}
		}
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:16])
}

// Tenant is what a plan reads of a tenant.
type Tenant interface {
	Context(name string) *directory.Context
	Applications() []*directory.Application
	RefreshFamilies(application string) []*directory.RefreshFamily
	Users() []*directory.User
	Sessions(user string) []*directory.Session
	Invitations() []*directory.Invitation
	ApprovalsIn(s directory.Span) iter.Seq[*directory.Approval]
	Versions() []*keys.Version
}

// Cluster is what a plan reads of the cluster.
type Cluster interface {
	Members() []*directory.Member
	JoinInvitations() []*directory.JoinInvitation
	Joins() []*directory.Join
	Tenants() []*directory.Tenant
	MasterKeys() []*directory.MasterKey // from the second generation on
}

// listItem returns an item that lists things, or none if there are no things.
func listItem(what string, things []string, next string) []Item {
	if len(things) == 0 {
		return nil
	}
	slices.Sort(things)
	return []Item{{Description: what, Names: things, Command: next}}
}

// textItem returns an item without a list.
func textItem(what, next string) []Item { return []Item{{Description: what, Command: next}} }

// namesWhere returns the names of the matching records.
func namesWhere[R any](list []*R, which func(*R) bool, name func(*R) string) []string {
	var out []string
	for _, r := range list {
		if which(r) {
			out = append(out, name(r))
		}
	}
	return out
}

func applicationLabel(a *directory.Application) string { return a.Name + " (" + a.ID + ")" }
