package fleet

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cryptoserve/engine/access/rights"
	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// MasterKeeper is this node's token with the later generations of the master key and the wrapping keys.
type MasterKeeper interface {
	// MasterKeys returns the check values of every generation that the token has. FindMasterKeys looks for what others put there since.
	MasterKeys() map[uint32]directory.KeyCheckValues
	FindMasterKeys(ctx context.Context) error
	// MakeMasterKey makes a generation, or takes what is there of it.
	MakeMasterKey(ctx context.Context, generation uint32) error
	// AskMasterKey makes the key that another token wraps a generation for, signed by the node key.
	AskMasterKey(ctx context.Context, generation uint32) (directory.MasterRequest, error)
	// WrapMasterKey wraps a generation for the key of such a request, and ReceiveMasterKey brings it into the token that asked.
	WrapMasterKey(ctx context.Context, generation uint32, in *directory.MasterRequest) (directory.KeyTransfer, error)
	ReceiveMasterKey(ctx context.Context, generation uint32, in *directory.KeyTransfer) error
	// DropMasterKey deletes a generation that was retired.
	DropMasterKey(ctx context.Context, generation uint32) error
}

const opMaster = "engine.master-key"

// masterPause is the wait after a step that failed.
const masterPause = 15 * time.Second

// masterWork is what this node remembers between two steps.
type masterWork struct {
	trouble atomic.Pointer[string] // why the last step failed
	rest    time.Time
}

// RotateMasterKey begins a new master key, which this node's token makes. It is active once every node has it, which KeepMasterKeys sees to.
// With a tenant, by id or name, it is that one's own: its first, or the next in the place of the one before. With rotateKeys every context and
// named key then gets a new version, or those of the tenant.
func (f *Fleet) RotateMasterKey(ctx context.Context, c *usecase.Call, tenant string, rotateKeys bool) (*MasterKeys, error) {
	r := c.Begin(rights.RotateMasterKey)
	err := f.base.ChangeAs(ctx, c, &r, rights.RotateMasterKey, func(*directory.User) (command.Command, error) {
		view := f.ledger.View()
		switch {
		case f.config.Masters == nil:
			return nil, errNoFleet
		case !view.Cluster().Since3():
			return nil, fault.New(fault.Conflict, opMaster, "the master key can be replaced once the upgrade is finished: run 'cryptoserve cluster "+
				"finalise 3' first")
		}
		var of string
		if tenant != "" {
			found := usecase.FindTenant(view, tenant)
			if found == nil {
				return nil, usecase.ErrNoTenant
			}
			of = found.ID
		}
		if err := f.registerStandalone(ctx); err != nil {
			return nil, err
		}
		next := uint32(2)
		if list := view.MasterKeys(); len(list) > 0 {
			next = list[len(list)-1].Generation
			if list[len(list)-1].ActiveAt != 0 {
				next++
			}
		}
		r.Resource = masterResource(next, of)
		return command.BeginMasterKey{
			Generation: next, Maker: f.config.NodeID, RotateKeys: rotateKeys, At: f.now().UnixMilli(), Tenant: of,
		}, nil
	})
	if err != nil {
		return nil, err
	}
	return f.masterKeys(ctx), nil
}

// masterResource names a generation in the audit log, with the tenant whose own it is.
func masterResource(generation uint32, tenant string) string {
	if tenant == "" {
		return fmt.Sprint(generation)
	}
	return fmt.Sprintf("%d/%s", generation, tenant)
}

// rotateCommand is what replaces the master key of a tenant, by name, or of the cluster if that is empty.
func rotateCommand(tenant string) string {
	if tenant == "" {
		return "cryptoserve cluster rotate-master-key"
	}
	return "cryptoserve cluster rotate-master-key --tenant " + tenant
}

// KeepMasterKeys takes the next step of a master key that is on its way: each node brings it into its token, and the one that leads makes it
// active when every node has it. It costs nothing at any other time. Only one goroutine calls it.
func (f *Fleet) KeepMasterKeys(ctx context.Context) {
	view := f.ledger.View()
	list := view.MasterKeys()
	self := view.Member(f.config.NodeID)
	if self == nil && len(list) > 0 { // restored from a backup
		if err := f.registerStandalone(ctx); err != nil {
			f.log.Warn("the member record of this node could not be created; retrying", "error", err)
		}
	}
	if len(list) == 0 || f.config.Masters == nil || self == nil || self.Status != directory.MemberActive || f.now().Before(f.masters.rest) {
		return
	}
	var failed error
	lacks := false // the token asks for one generation at a time, with one pair
	for _, m := range list {
		var err error
		if m.RetiredAt != 0 {
			if err := f.dropMasterKey(ctx, m); err != nil && failed == nil {
				failed = fmt.Errorf("delete generation %d: %w", m.Generation, err)
			}
			continue
		}
		if !lacks {
			err = f.holdMasterKey(ctx, view, m)
			_, there := f.config.Masters.MasterKeys()[m.Generation]
			lacks = !there
		}
		if err == nil {
			err = f.spreadMasterKey(ctx, view, m)
		}
		if fault.Of(err) == fault.NotLeader || fault.Of(err) == fault.Conflict && m.Held(self.ID) {
			return // another node was first: the next round sees what it did
		}
		if err != nil && failed == nil {
			failed = fmt.Errorf("generation %d: %w", m.Generation, err)
		}
	}
	if failed == nil {
		f.masters.trouble.Store(nil)
		return
	}
	trouble := describe(failed)
	if before := f.masters.trouble.Swap(&trouble); before == nil || *before != trouble {
		f.log.Warn("a step of a master key failed; it is tried again", "error", failed)
	}
	f.masters.rest = f.now().Add(masterPause)
}

// MasterTrouble says why this node has not got a master key, or could not give it to another one; empty is no reason.
func (f *Fleet) MasterTrouble() string {
	if t := f.masters.trouble.Load(); t != nil {
		return *t
	}
	return ""
}

// MissingMasterKey says which generation of the master key is in use and not in this node's token; nil is none. A node that has just joined
// lacks the later ones for a moment.
func (f *Fleet) MissingMasterKey() *Trouble {
	list := f.ledger.View().MasterKeys()
	if len(list) == 0 || f.config.Masters == nil {
		return nil
	}
	held := f.config.Masters.MasterKeys()
	for _, m := range list {
		if _, there := held[m.Generation]; m.ActiveAt != 0 && m.RetiredAt == 0 && !there && len(held) > 0 {
			return &Trouble{
				Code:     "master-key-missing",
				Detail:   fmt.Sprintf("The token of this node lacks the master key of generation %d, so keys that were made under it do not open here.", m.Generation),
				NextStep: "Other nodes give it the key by themselves; if that takes longer than a minute, 'cryptoserve cluster master-key' says why.",
			}
		}
	}
	return nil
}

// holdMasterKey takes the next step to have a generation in this node's token.
func (f *Fleet) holdMasterKey(ctx context.Context, view usecase.View, m *directory.MasterKey) error {
	keeper, self := f.config.Masters, f.config.NodeID
	held := keeper.MasterKeys()
	_, there := held[m.Generation]
	if m.Held(self) && there || len(held) == 0 { // the token is not loaded
		return nil
	}
	h, maker := m.Holder(self), view.Member(m.Maker)
	if !m.Made() && m.Maker != self && (maker != nil && maker.Status == directory.MemberActive || !f.ledger.Leads()) {
		return nil // another node makes it
	}
	switch {
	case there:
	case !m.Made():
		if err := keeper.MakeMasterKey(ctx, m.Generation); err != nil {
			return err
		}
	case h != nil && h.Transfer != nil:
		err := keeper.ReceiveMasterKey(ctx, m.Generation, h.Transfer)
		if fault.Of(err) == fault.Malformed || fault.Of(err) == fault.Unavailable { // it was wrapped for a key that the token has no more
			return f.askMasterKey(ctx, m)
		}
		if err != nil {
			return err
		}
	case h != nil && h.Request != nil:
		return nil // another node wraps it
	default:
		if err := keeper.FindMasterKeys(ctx); err != nil { // nodes may share a token, and the vendor's tool may have copied it
			return err
		}
		if _, there := keeper.MasterKeys()[m.Generation]; !there {
			return f.askMasterKey(ctx, m)
		}
	}
	check, there := keeper.MasterKeys()[m.Generation]
	if !there {
		return fault.New(fault.HSMUnavailable, opMaster, "the token does not show the new master key: try again")
	}
	return f.moveMasterKey(ctx, m, self, "held", command.HoldMasterKey{Generation: m.Generation, Node: self, Check: check, At: f.now().UnixMilli()})
}

func (f *Fleet) askMasterKey(ctx context.Context, m *directory.MasterKey) error {
	request, err := f.config.Masters.AskMasterKey(ctx, m.Generation)
	if err != nil {
		return err
	}
	return f.moveMasterKey(ctx, m, f.config.NodeID, "asked", command.AskMasterKey{Generation: m.Generation, Node: f.config.NodeID, Request: request})
}

// moveMasterKey records a step of a node.
func (f *Fleet) moveMasterKey(ctx context.Context, m *directory.MasterKey, node, how string, cmd command.Command) error {
	c := f.base.DutyCall("")
	r := c.Begin(rights.MoveMasterKey)
	r.Resource, r.Cause = fmt.Sprintf("%d/%s", m.Generation, node), how
	return f.base.Change(ctx, c, &r, rights.MoveMasterKey, func() (command.Command, error) { return cmd, nil })
}

// spreadMasterKey wraps a generation for the nodes that ask for it, where that is for this node, and on the node that leads makes it active when
// every node has it.
func (f *Fleet) spreadMasterKey(ctx context.Context, view usecase.View, m *directory.MasterKey) error {
	leads, missing := f.ledger.Leads(), false
	var refused error // a wrong request of one node keeps nobody else waiting
	for _, member := range view.Members() {
		if member.Status != directory.MemberActive || m.Held(member.ID) {
			continue
		}
		missing = true
		h := m.Holder(member.ID)
		if h == nil || h.Request == nil || h.Transfer != nil || !m.Held(f.config.NodeID) || !f.wrapsMasterKey(view, m, leads) {
			continue
		}
		if err := verifyMasterRequest(view, member, m.Generation, h.Request); err != nil {
			refused = err
			continue
		}
		transfer, err := f.config.Masters.WrapMasterKey(ctx, m.Generation, h.Request)
		if err != nil {
			return err
		}
		if err := f.moveMasterKey(ctx, m, member.ID, "given", command.GiveMasterKey{
			Generation: m.Generation, Node: member.ID, JoinKey: sha256.Sum256(h.Request.JoinKey), Transfer: transfer,
		}); err != nil {
			return err
		}
	}
	if err := f.wrapMasterForCustodians(ctx, view, m, leads); err != nil {
		return err
	}
	if missing || !leads || m.ActiveAt != 0 {
		return refused
	}
	c := f.base.DutyCall("")
	r := c.Begin(rights.ActivateMasterKey)
	r.Resource = masterResource(m.Generation, m.Tenant)
	return f.base.Change(ctx, c, &r, rights.ActivateMasterKey, func() (command.Command, error) {
		return command.ActivateMasterKey{Generation: m.Generation, At: f.now().UnixMilli()}, nil
	})
}

// wrapMasterForCustodians has the token wrap a generation for the custodians, if there are any: the backups that are made under it open for them
// too.
func (f *Fleet) wrapMasterForCustodians(ctx context.Context, view usecase.View, m *directory.MasterKey, leads bool) error {
	now := view.Custodians()
	if now == nil || now.Has(m) || !m.Held(f.config.NodeID) || !f.wrapsMasterKey(view, m, leads) {
		return nil
	}
	t, err := f.config.Masters.WrapMasterKey(ctx, m.Generation, &directory.MasterRequest{JoinKey: now.PublicKey, OAEP: string(algs.SHA256)})
	if err != nil {
		return err
	}
	next := *now
	wrapped, err := f.provedForCustodians(ctx, m, t)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(now.Keys), func(k directory.CustodianKeys) bool { return k.Generation == m.Generation })
	next.Keys = append(others, wrapped)
	c := f.base.DutyCall("")
	r := c.Begin(rights.SetCustodians)
	r.Resource = now.ID
	return f.base.Change(ctx, c, &r, rights.SetCustodians, func() (command.Command, error) {
		return command.SetCustodians{Custodians: next, Replaces: now.ID}, nil
	})
}

// wrapsMasterKey reports whether it is for this node to give a generation to others: the one that leads once it is active, since every node
// has it; before that the one that made it, or the first that has it if that was removed.
func (f *Fleet) wrapsMasterKey(view usecase.View, m *directory.MasterKey, leads bool) bool {
	active := func(node string) bool {
		member := view.Member(node)
		return member != nil && member.Status == directory.MemberActive
	}
	switch {
	case m.ActiveAt != 0:
		return leads
	case active(m.Maker):
		return m.Maker == f.config.NodeID
	}
	i := slices.IndexFunc(m.Holders, func(h directory.MasterHolder) bool { return h.HeldAt != 0 && active(h.Node) })
	return i >= 0 && m.Holders[i].Node == f.config.NodeID
}

// verifyMasterRequest refuses a request that the node key of the member has not signed: that key was compared when the node joined.
func verifyMasterRequest(view usecase.View, member *directory.Member, generation uint32, in *directory.MasterRequest) error {
	key, err := directory.ParseNodeKey(in.NodeKey)
	digest := in.Digest(view.Cluster().ID, member.ID, generation)
	if err != nil || sha256.Sum256(in.NodeKey) != member.Key || !ecdsa.VerifyASN1(key, digest[:], in.Signature) {
		return fault.New(fault.Forbidden, opMaster, "the node "+nameOf(member, member.ID)+" asks for the master key with a request that its node "+
			"key has not signed: it gets none. Look at that machine")
	}
	return nil
}

// MasterKeys are the generations of the master key.
type MasterKeys struct {
	Active uint32          // of the cluster
	List   []MasterKeyInfo // in order
	// NextStep says what waits for a person, or for which node; empty is nothing.
	NextStep string
}

// MasterKeyInfo is one generation.
type MasterKeyInfo struct {
	Generation        uint32
	Tenant            string // id of whose own it is; empty is the cluster's
	TenantName        string // empty when it was deleted
	Protects          bool   // new keys are made under it
	Check             []byte // value of the master key; empty until it is made
	BeganAt, ActiveAt int64
	RetiredAt         int64 // since when the nodes delete it; 0 is not yet
	Nodes             []MasterKeyNode
	// Versions is how many key versions need it, Needs all that does.
	Versions int
	Needs    []MasterNeed
	// Removed are the nodes that were removed and whose tokens may still have it.
	Removed []string
}

// MasterNeed counts the records of one kind that need a generation.
type MasterNeed struct {
	keys.Need

	Count int
}

// needsOf returns what needs a generation, in order of name and state, and how many key versions are in it.
func needsOf(found map[keys.Need]int) (list []MasterNeed, versions int) {
	for need, count := range found {
		list = append(list, MasterNeed{need, count})
		if need.State != keys.StateUnknown {
			versions += count
		}
	}
	slices.SortFunc(list, func(a, b MasterNeed) int { return cmp.Or(cmp.Compare(a.What, b.What), cmp.Compare(a.State, b.State)) })
	return list, versions
}

// MasterKeyNode is an active member. Trouble is why it has not got the keys.
type MasterKeyNode struct {
	ID, Name string
	Holds    bool
	Trouble  string
}

// MasterKeys lists the generations of the master key, who has them and what needs them.
func (f *Fleet) MasterKeys(ctx context.Context, c *usecase.Call) (*MasterKeys, error) {
	return usecase.Read(f.base, c, rights.ReadMasterKeys, "", func() (*MasterKeys, error) {
		if f.ledger.View().Cluster() == nil {
			return nil, errNoCluster
		}
		return f.masterKeys(ctx), nil
	})
}

func (f *Fleet) masterKeys(ctx context.Context) *MasterKeys {
	view := f.ledger.View()
	out := &MasterKeys{Active: view.Generation("")}
	needs := view.MasterNeeds(f.now().UnixMilli())
	var facts []NodeFacts
	if f.config.Facts != nil {
		facts = f.config.Facts(ctx)
	}
	first := &directory.MasterKey{Generation: 1, BeganAt: view.Cluster().CreatedAt, ActiveAt: view.Cluster().CreatedAt}
	first.Check.Master = view.Cluster().MasterKCV
	for _, m := range append([]*directory.MasterKey{first}, view.MasterKeys()...) {
		info := MasterKeyInfo{Generation: m.Generation, Check: m.Check.Master, BeganAt: m.BeganAt, ActiveAt: m.ActiveAt, RetiredAt: m.RetiredAt}
		info.Needs, info.Versions = needsOf(needs[m.Generation])
		info.Protects = view.Protects(m)
		if info.Tenant = m.Tenant; m.Tenant != "" {
			if t := view.Tenant(m.Tenant).Record(); t != nil {
				info.TenantName = t.Name
			}
		}
		for _, member := range view.Members() {
			name := nameOf(member, member.ID)
			if member.Status != directory.MemberActive {
				if m == first || m.Holder(member.ID) != nil {
					info.Removed = append(info.Removed, name)
				}
				continue
			}
			one := MasterKeyNode{ID: member.ID, Name: name, Holds: m == first || m.Held(member.ID)}
			if i := slices.IndexFunc(facts, func(n NodeFacts) bool { return n.ID == member.ID }); i >= 0 {
				one.Trouble = facts[i].MasterTrouble
			} else if f.config.Facts != nil && !one.Holds {
				one.Trouble = "the node does not answer: start or mend it, or remove it from the cluster"
			}
			info.Nodes = append(info.Nodes, one)
		}
		out.List = append(out.List, info)
	}
	out.NextStep = out.nextStep()
	return out
}

// nextStep is about the newest generation, since the others were active before, and then about those under which keys are made.
func (k *MasterKeys) nextStep() string {
	newest := &k.List[len(k.List)-1]
	var waits, troubles []string
	for _, n := range newest.Nodes {
		if !n.Holds {
			waits = append(waits, n.Name)
		}
		if n.Trouble != "" {
			troubles = append(troubles, n.Name+": "+n.Trouble)
		}
	}
	switch {
	case len(waits) > 0 && len(troubles) > 0:
		return "The new master key is not in the token of " + strings.Join(waits, ", ") + " yet. " + strings.Join(troubles, ". ")
	case len(waits) > 0:
		return "The new master key is on its way to " + strings.Join(waits, ", ") + ": look again in a moment."
	case newest.ActiveAt == 0:
		return "Every node has the new master key: it becomes active now."
	}
	for i := range k.List { // the cluster's, or the first
		if m := &k.List[i]; m.Protects && len(m.Removed) > 0 {
			return "The token of " + strings.Join(m.Removed, ", ") + ", which was removed, may still have the master key of generation " +
				fmt.Sprint(m.Generation) + ": run '" + rotateCommand(m.TenantName) + " --rotate-keys'."
		}
	}
	return ""
}
