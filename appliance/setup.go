package appliance

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"cryptoserve/api"
	"cryptoserve/api/localnode"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/engine"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/people"
)

// setupTimeout bounds the making of a node: some tokens take a minute for a key.
const setupTimeout = 5 * time.Minute

// setup is a node that waits for its first run.
type setup struct {
	cfg  Config
	ctx  context.Context //nolint:containedctx // ends when the program does; requests come and go
	node *node           // holds the lock

	mu        sync.Mutex
	made      *node // nil for none
	answers   []byte
	record    wire.FirstRunRecord
	confirmed bool           // made is kept
	served    chan struct{}  // closed then
	accepting sync.WaitGroup // of the node that is closed
	join      *joinRun       // nil for none
	joins     sync.WaitGroup
}

// awaitFirstRun waits until somebody has made the node, and returns it open, or nil when ctx has ended.
func (n *node) awaitFirstRun(ctx context.Context, out io.Writer) (*node, error) {
	if _, err := n.cfg.Dir().ReadUnfinished(); errors.Is(err, datadir.ErrUnprovisioned) {
		if err := n.cfg.Dir().CheckNoRaftLog(); err != nil {
			return nil, err
		}
	} else if err != nil {
		return nil, err
	}
	setupCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := &setup{cfg: n.cfg, ctx: setupCtx, node: n, served: make(chan struct{})}
	err := n.serveClosed(ctx, out, closedState{
		state: unprovisioned, setup: s, done: s.served, accepting: &s.accepting,
		next: "cryptoserve init --out-dir DIR, or cryptoserve join CODE; both prompt for settings unless you add --file",
	})
	if err != nil {
		cancel() // a join that waits for its approval resumes after the restart
	}
	s.joins.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.made != nil && !s.confirmed {
		return nil, errors.Join(err, s.made.Close())
	}
	if s.made != nil {
		s.made.door = n.door
		host.SetLogLevel(s.made.log, s.made.cfg.Log.Level)
	}
	return s.made, err
}

// SetupPlace implements api.Setup.
func (s *setup) SetupPlace(context.Context) (wire.SetupPlace, error) {
	written, err := s.cfg.FileSettings()
	if err != nil {
		return wire.SetupPlace{}, told(err, s.cfg.DataDir)
	}
	return wire.SetupPlace{Host: cmp.Or(hostName(), "node-1"), DataDir: s.cfg.DataDir, Said: config.SettingNames(written)}, nil
}

// CheckFirstRun implements api.Setup.
func (s *setup) CheckFirstRun(ctx context.Context, in *wire.FirstRun) (wire.FirstRunCheck, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, _, notes, err := s.try(ctx, in)
	return wire.FirstRunCheck{Notes: notes}, err
}

// FirstRun implements api.Setup.
func (s *setup) FirstRun(_ context.Context, in *wire.FirstRun) (wire.FirstRunRecord, error) {
	answers, err := json.Marshal(in)
	if err != nil {
		return wire.FirstRunRecord{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.confirmed {
		return wire.FirstRunRecord{}, fault.New(fault.Conflict, "setup", "the node was made just now")
	}
	if s.join != nil {
		if runs, _ := s.join.runs(); runs {
			return wire.FirstRunRecord{}, fault.New(fault.Conflict, "setup", "the node joins a cluster: restart it to give that up")
		}
	}
	if s.made != nil && bytes.Equal(answers, s.answers) {
		return s.record, nil // the answer was lost
	}
	if s.made != nil {
		err := s.made.Close()
		if s.made = nil; err != nil {
			return wire.FirstRunRecord{}, told(err, s.cfg.DataDir)
		}
	}
	ctx, cancel := context.WithTimeout(s.ctx, setupTimeout) // it goes on when the caller has gone, who asks again
	defer cancel()
	cfg, settings, notes, err := s.try(ctx, in)
	if err != nil {
		return wire.FirstRunRecord{}, err
	}
	n := &node{cfg: cfg, log: s.node.log}
	record, err := n.makeFirst(ctx, in, settings)
	if err != nil {
		return wire.FirstRunRecord{}, errors.Join(told(err, s.cfg.DataDir), n.Close())
	}
	if n, err = n.restarted(ctx); err != nil {
		return wire.FirstRunRecord{}, told(err, s.cfg.DataDir)
	}
	record.Notes = append(notes, record.Notes...)
	s.made, s.answers, s.record = n, answers, record
	return record, nil
}

// restarted closes a node that was just provisioned and opens it again as a restart would. So it serves with everything
// that a restart gives it, and a setting that it cannot start with is never saved.
func (n *node) restarted(ctx context.Context) (*node, error) {
	if err := n.Close(); err != nil {
		return nil, err
	}
	next := &node{cfg: n.cfg, log: n.log, identity: n.identity}
	if err := next.open(ctx); err != nil {
		return nil, errors.Join(err, next.Close())
	}
	next.awaitOthers(ctx)
	return next, nil
}

// ConfirmFirstRun implements api.Setup. From here on the node exists.
func (s *setup) ConfirmFirstRun(ctx context.Context, in *wire.ConfirmFirstRun) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.confirmed:
		return nil // the answer was lost
	case s.made == nil:
		return fault.New(fault.Conflict, "setup.confirm", "no first run waits for this: send the answers again")
	case in.Node != s.made.identity.NodeID, in.Cluster != "" && in.Cluster != s.made.identity.ClusterID:
		return fault.New(fault.Conflict, "setup.confirm", "another first run was made since: send the answers again")
	}
	n := s.made
	access := wire.SetupAccess{
		Server: s.record.Server, Address: localnode.Address(n.cfg.Listen), Certificate: s.record.CA,
	}
	if err := n.cfg.Dir().WriteAccess(&access); err != nil {
		return told(err, s.cfg.DataDir)
	}
	if err := n.cfg.Dir().WriteIdentity(n.identity); err != nil {
		return told(err, s.cfg.DataDir)
	}
	if err := n.cfg.Dir().RemoveUnfinished(); err != nil {
		return told(err, s.cfg.DataDir)
	}
	s.confirmed = true
	n.firstBackup(ctx)
	s.leave()
	return nil
}

// leave has the node that was made take over. Who connects when it returns, such as a browser on its way to the sign-in, meets that node.
func (s *setup) leave() {
	close(s.served)
	s.accepting.Wait()
}

// makeFirst makes the first node of a cluster. Until its identity is written in place of the unfinished one it protects nothing.
func (n *node) makeFirst(ctx context.Context, in *wire.FirstRun, settings json.RawMessage) (wire.FirstRunRecord, error) {
	var record wire.FirstRunRecord
	if err := n.beginFirst(settings); err != nil {
		return record, err
	}
	answer, err := custodiansOf(in)
	if err != nil {
		return record, err
	}
	custodians, shares, err := answer.ceremony()
	if err != nil {
		return record, err
	}
	var first string
	err = n.makeNode(ctx, func(ctx context.Context) (err error) {
		if record.Owners, first, err = n.populateFirst(ctx, in); err != nil || custodians == nil {
			return err
		}
		custodians, err = n.setCustodians(ctx, custodians)
		return err
	})
	if err != nil {
		return record, err
	}
	record.Node, record.Name, record.Cluster, record.MadeAt = n.identity.NodeID, n.nodeName(), n.identity.ClusterID, n.identity.CreatedAt
	record.Server, record.CA, record.MasterKCV = "https://"+n.cfg.ClientAddress(), string(n.pki.Server().TrustPEM()), n.identity.MasterKCV
	record.FIPS, record.Custodians = cmp.Or(n.cfg.FIPS.Mode, "disabled"), wire.NoCustodians
	if custodians != nil {
		record.Custodians = fmt.Sprintf("ceremony %s: %d of its %d shares bring the keys back; ", custodians.ID, custodians.Needed, custodians.Shares)
		if record.Shares = sharePapers(custodians, shares); shares == nil {
			record.Custodians += "write the master key's check value on each, and compare its "
		}
		record.Custodians += "recovery key " + recoveryText(custodians)
	}
	record.Retention, record.Notes, record.Backups = n.cfg.DescribeRetention(), n.setupNotes(), []string{}
	for _, t := range n.targets {
		line := t.Name + ": " + t.Place.String()
		if t.Name == n.cfg.DefaultBackupSchedule().Target {
			line += " (hourly; see 'cryptoserve backup schedule')"
		}
		record.Backups = append(record.Backups, line)
	}
	if n.network == nil {
		return record, nil
	}
	invitation, code, err := n.engine.InviteFirst(ctx, n.engine.ApplianceCall("first-run", ""), first)
	if err != nil {
		return record, err
	}
	record.InvitationEnds = time.UnixMilli(invitation.ExpiresAt).UTC().Format(time.RFC3339)
	record.Invitation, err = code.Encode()
	return record, err
}

// setupNotes returns what the operator must know about files of the new node.
func (n *node) setupNotes() []wire.AnswerNote {
	notes := []wire.AnswerNote{{Answer: datadir.ForceNewFile, Detail: "Move " + n.cfg.Dir().Path(datadir.ForceNewFile) +
		" off this host and store it offline, like a password. After a permanent quorum loss it lets one surviving " +
		"node force a new cluster ('cryptoserved cluster force-new'); without it you must restore a backup."}}
	if external := n.pki.Server().External(); external != nil {
		notes = append(notes, wire.AnswerNote{Answer: "config.tls", Detail: "The API presents a certificate issued by " +
			external.Issuer.String() + ". Clients must trust that CA to keep working after the certificate is renewed."})
	}
	return notes
}

// beginFirst makes the identity of a first run. What one that was cut off has made is removed, by its own settings.
func (n *node) beginFirst(settings json.RawMessage) error {
	dir := n.cfg.Dir()
	if there, err := host.Exists(dir.Path(datadir.IdentityFile)); err != nil || there {
		return errors.Join(err, fmt.Errorf("%s holds a node already, which has not opened: restart it", dir))
	}
	if there, err := host.Exists(dir.Path(joinFile)); err != nil || there {
		return errors.Join(err, fmt.Errorf("a join was begun here and not finished: run the same 'cryptoserve join' again, or remove %s", dir.Path(joinFile)))
	}
	id, err := n.cfg.Dir().InterruptedSetup()
	fresh := id == nil
	switch {
	case err != nil:
		return err
	case fresh:
		id = datadir.NewIdentity()
	case id.TokenAdopted:
		return fmt.Errorf("%s is of a restore: finish it with 'cryptoserved restore', or choose an empty data directory", dir.Path(datadir.UnfinishedFile))
	default:
		if err := n.clearUnfinished(id.Made); err != nil {
			return err
		}
		earlier := id
		id = datadir.NewIdentity()
		id.NodeID, id.KeysOf = earlier.NodeID, earlier.KeysOf // the audit log and an existing HSM stay
		if earlier.TokenEmpty {
			id.KeysOf = earlier.ClusterID
		}
	}
	id.Made = n.cfg.HSM.CreatedFiles()
	for _, path := range id.Made {
		if there, err := host.HasContent(path); err != nil || there {
			return errors.Join(err, fmt.Errorf("%s is there already: name other places for the new token and its PIN", path))
		}
	}
	if fresh {
		if err := n.checkEmpty(); err != nil {
			return err
		}
	}
	id.Settings, n.identity = settings, id
	return dir.WriteUnfinished(id)
}

// populateFirst makes the first tenant with its contexts and owners. It returns the id of the first one, too.
func (n *node) populateFirst(ctx context.Context, in *wire.FirstRun) (owners []wire.FirstOwner, first string, err error) {
	call, err := n.makeFirstTenant(ctx, engine.DefaultContexts())
	if err != nil {
		return nil, "", err
	}
	for _, name := range in.Owners {
		owner := wire.FirstOwner{Name: name, Password: api.Readable()}
		user, err := n.engine.CreateUser(ctx, call(), people.UserSpec{Name: name, Roles: firstRoles(), Password: []byte(owner.Password)})
		if err != nil {
			return nil, "", err
		}
		owners, first = append(owners, owner), cmp.Or(first, user.ID)
	}
	return owners, first, nil
}
