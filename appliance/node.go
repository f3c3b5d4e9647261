package appliance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"cryptoserve/api"
	"cryptoserve/api/auth"
	"cryptoserve/api/join"
	"cryptoserve/api/passkey"
	"cryptoserve/api/signin"
	"cryptoserve/api/wire"
	"cryptoserve/appliance/config"
	"cryptoserve/appliance/console"
	"cryptoserve/appliance/internal/datadir"
	"cryptoserve/appliance/internal/host"
	"cryptoserve/appliance/internal/pki"
	"cryptoserve/appliance/metrics"
	"cryptoserve/cluster"
	"cryptoserve/cluster/transport"
	"cryptoserve/engine"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/audit/notary"
	"cryptoserve/engine/audit/sink"
	"cryptoserve/engine/clock"
	"cryptoserve/engine/derive"
	"cryptoserve/engine/fleet"
	"cryptoserve/engine/secret"
	"cryptoserve/hsm"
	"cryptoserve/softhsm"
)

// openTimeout bounds the whole opening of a node or its first run. It ends one that hangs, so it is far above what both take on a machine
// that is busy with other things.
const openTimeout = 3 * time.Minute

// certificateLook is how often the files of the API's certificate are read, for one that somebody has replaced.
const certificateLook = 2 * time.Second

// closeTimeout bounds how long closing waits for the token.
const closeTimeout = 30 * time.Second

// aloneElection is how long a node that nobody can join waits for a leader before it leads.
const aloneElection = 50 * time.Millisecond

// waitNotice is after how long a starting node says that it waits for others.
const waitNotice = 5 * time.Second

// stopTimeout bounds how long a stop waits for the background tasks once requests have been answered.
const stopTimeout = 10 * time.Second

// node is an open node: its parts in the order in which they were opened.
type node struct {
	cfg      Config
	identity *datadir.Identity
	log      *slog.Logger
	adopt    bool         // a first run takes the token that is there
	dev      bool         // a development node
	pin      secret.Bytes // that somebody typed; empty is the one of the configuration
	seal     endOnce
	shutdown endOnce
	// ordered is set when another member has told this node to seal or shut down.
	ordered  atomic.Bool
	upgrades upgrades
	settings json.RawMessage                // of the first run, for the identity of a node that joins
	asked    func(join, fingerprint string) // hears what an operator is to approve; nil for nobody

	hangups  chan os.Signal                // ask to read the configuration again
	keepers  chan *audit.Keeper            // with other settings than the one that runs
	notTaken atomic.Pointer[fleet.Trouble] // why the last reading changed nothing
	unsigned atomic.Pointer[fleet.Trouble] // an audit log that is not signed any more
	split    atomic.Pointer[splitBrain]    // the latest observation; nil for none
	socket   atomic.Pointer[string]        // path of the local socket; nil for none

	invitedSince4 bool // the cluster that this node is joining has finalized protocol version 4

	door *door // open already; nil for none

	audit    *audit.Log
	clock    *clock.Guard
	sinks    sink.Group
	hsm      *hsm.Token
	cluster  *cluster.Node
	covers   map[uint32]secret.Bytes      // storage keys of the later master keys
	opened   atomic.Pointer[cluster.Node] // cluster, for those who may ask before it is open
	engine   *engine.Engine
	issuer   *auth.Issuer
	verifier *auth.Verifier
	pki      *pki.Manager
	signIn   *signin.SignIn        // nil without providers
	passkeys *passkey.RelyingParty // nil without a DNS name

	members *memberList
	targets []fleet.BackupTarget
	network *transport.Transport // nil without a cluster port
	joins   joinDoor

	counts atomic.Pointer[engine.Engine]       // engine, for nodes that may call before it is there
	seen   atomic.Pointer[fleet.ClusterStatus] // how the cluster was a moment ago, nil while it is not known

	notary atomic.Pointer[notary.Notary] // nil until the audit log is signed
	heldBy atomic.Value                  // id of the hold that keeps audit records past their time, for the log

	failing  sync.Map       // duties that failed at their last turn
	logAway  rate.Sometimes // lines about logs of other nodes that could not be read
	activity activity
	counted  metrics.Counted

	clockSynced atomic.Bool // the clock guard has been compared with the other nodes

	closers []io.Closer
}

type closer func() error

func (c closer) Close() error { return c() }

func (n *node) onClose(c io.Closer) { n.closers = append(n.closers, c) }

// Close closes the parts in the opposite order and reports everything that went wrong.
func (n *node) Close() error { return n.closeFrom(0) }

// closeFrom closes all but the first so many parts.
func (n *node) closeFrom(first int) error {
	var errs []error
	for i := len(n.closers) - 1; i >= first; i-- {
		errs = append(errs, n.closers[i].Close())
	}
	n.closers = n.closers[:first]
	return errors.Join(errs...)
}

func (n *node) systemd() host.Notifier { return host.NewNotifier(n.log) }

// lock creates the data directory if need be and takes it for this process.
func (n *node) lock() error {
	if err := n.cfg.Dir().Create(); err != nil {
		return err
	}
	lock, err := n.cfg.Dir().Lock()
	if err != nil {
		return err
	}
	n.onClose(lock)
	return nil
}

func (n *node) openAudit() error {
	durability, err := n.cfg.Audit.ParseDurability()
	if err != nil {
		return err
	}
	n.audit, err = audit.Open(audit.Config{
		Dir: n.cfg.AuditDir(), Node: n.identity.NodeID, SegmentBytes: n.cfg.Audit.SegmentBytes,
		Durability: durability, StatementCopy: n.cfg.Dir().Path("audit-statement"), Log: n.log.With("part", "audit"),
	})
	if err != nil {
		return fmt.Errorf("audit log: %w", err)
	}
	n.onClose(n.audit)
	n.openClock()
	return nil
}

// openToken opens the token and logs in, once: a wrong PIN is never tried again.
func (n *node) openToken(ctx context.Context) error {
	c, store, err := n.cfg.HSM.ClientConfig()
	if err != nil {
		return err
	}
	if c.PIN = n.pin; c.PIN.Len() == 0 {
		if c.PIN, err = n.ownPIN(); err != nil {
			return err
		}
	}
	defer c.PIN.Destroy() // the token keeps a copy of its own
	c.Generation, c.CheckValue, c.Cluster = n.generation, n.masterCheckValue, n.hsmCluster
	c.NodeLabel, c.Log, c.AfterLogin = n.identity.NodeLabel, n.log.With("part", "hsm"), n.keepToken(c.Module, store)
	if n.hsm, err = hsm.Open(ctx, c); err != nil {
		return fmt.Errorf("token: %w", err)
	}
	n.onClose(closer(func() error {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		return n.hsm.Close(ctx)
	}))
	n.pki = pki.NewManager(pki.Config{
		Dir: n.cfg.Dir(), Identity: n.identity, HSM: n.hsm, Cluster: n.clusterRecord, Log: n.log,
	})
	return nil
}

// keepToken returns what makes a SoftHSM2 token durable after each login and each change of its keys, or nil for any other token. A copy that a
// full disk has no room for fails nothing: what cannot be kept a second time is still there once.
func (n *node) keepToken(module string, store *softhsm.Store) func() error {
	if store == nil {
		if softhsm.IsModule(module) {
			return softhsm.SyncShared
		}
		return nil
	}
	for _, path := range store.Mended() {
		n.log.Warn("a power cut had left a file of the token empty; its copy was put back", "file", path)
	}
	return func() error {
		err := store.Sync()
		if errors.Is(err, softhsm.ErrCopy) {
			n.log.Error("no copy of the token's files could be kept", "error", err)
			return nil
		}
		return err
	}
}

// storageKey returns the key under which a generation of the master key seals what the node has on its disk.
func (n *node) storageKey(ctx context.Context, generation uint32) (secret.Bytes, error) {
	return derive.Key(ctx, n.hsm, generation, derive.Storage, n.identity.ClusterID)
}

// deriveCovers derives the storage keys of the later generations that the token has.
func (n *node) deriveCovers(ctx context.Context) (err error) {
	n.covers = map[uint32]secret.Bytes{}
	for _, generation := range n.hsm.Held() {
		if generation > 1 && err == nil {
			n.covers[generation], err = n.storageKey(ctx, generation)
		}
	}
	return err
}

func (n *node) openCluster(ctx context.Context) error {
	if n.identity.LogMade {
		if there, err := host.HasContent(n.cfg.Dir().RaftDir()); err != nil || !there {
			return errors.Join(err, fmt.Errorf("%s is missing: this node joined a cluster, which must not meet it with an empty log: remove "+
				"this node from the cluster and join again as a new one", n.cfg.Dir().RaftDir()))
		}
	}
	key, err := n.storageKey(ctx, 1)
	if err == nil {
		err = n.deriveCovers(ctx)
	}
	if err != nil {
		return err
	}
	if n.targets, err = n.cfg.Backup.Open(n.cfg.DataDir, n.log); err != nil { // other nodes may ask as soon as the cluster is open
		return err
	}
	cfg := cluster.Config{
		Dir: n.cfg.Dir().RaftDir(), NodeID: n.identity.NodeID, ClusterID: n.identity.ClusterID, StorageKey: key, Covers: maps.Clone(n.covers), Log: n.log.With("part", "cluster"),
		Program: Version, Outside: n.cfg.DataDir, Unfit: n.unfit, Resuming: n.resumedBy,
	}
	if n.network == nil {
		cfg.ElectionTimeout = aloneElection
	} else {
		cfg.Network, cfg.Seeds = ownCalls{cluster.Over(n.network), n}, n.members.seeds()
		cfg.Learn, cfg.Address = n.members.learnRecords, n.cfg.Cluster.AdvertisedAddress(n.network.Addr())
		cfg.Join = n.identity.Joined && !n.identity.LogMade
	}
	n.cluster, err = cluster.Open(ctx, cfg)
	if err != nil {
		key.Destroy()
		return fmt.Errorf("replicated state: %w", err)
	}
	if cfg.Join {
		n.identity.LogMade = true
		if err := n.cfg.Dir().WriteIdentity(n.identity); err != nil {
			return errors.Join(err, n.cluster.Close())
		}
	}
	n.opened.Store(n.cluster)
	n.onClose(closer(func() error {
		// When Raft did not stop, what it still seals must not be sealed under zeros.
		if err := n.cluster.Close(); err != nil {
			return err
		}
		key.Destroy()
		for _, cover := range n.covers {
			cover.Destroy()
		}
		return nil
	}))
	return nil
}

func (n *node) openEngine() error {
	mode, err := n.cfg.FIPS.EffectiveMode()
	if err != nil {
		return err
	}
	n.logAway = rate.Sometimes{First: 1, Interval: time.Minute}
	n.engine, err = engine.New(engine.Config{
		Archive: archive{n.cluster}, Targets: n.targets, Elsewhere: n.elsewhere, Program: Version, Now: host.Now, Clock: n.clock,
		FIPS: mode, Seal: n.sealNodes, Shutdown: n.shutdownNodes, Upgrade: n.upgradeNode,
		Vault: n.hsm, Ledger: ledger{n.cluster}, Audit: n.audit, Log: n.log.With("part", "engine"), Grace: n.cfg.HSM.GracePeriod(),
		NodeID: n.identity.NodeID, Nodes: n.cluster, Keys: keyGiver{n}, Masters: masterKeeper{n}, Facts: n.allFacts, Trails: n.trails, Work: n.work, Extents: n.extents, Lines: n.lines, Authority: n.pki.CABytes, NewAuthority: n.pki.NewAPICA,
		Signed: signedLogs{n}, Witnesses: n.cfg.Audit.WitnessKeys(),
		TokenCalls: max(1, n.hsm.Sessions()*3/4),
		CachedKeys: n.cfg.Keys.Cached, CacheIdle: n.cfg.Keys.Idle, DestroyMinimum: leastWait(n.cfg.Keys.MinimumDestroyWait()),
		RelyingParty: n.cfg.SignIn.RelyingPartyID(), Standalone: n.standalone(),
	})
	if err != nil {
		return err
	}
	n.onClose(closer(func() error {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		n.flushUsage(ctx)
		n.engine.Close()
		return nil
	}))
	n.counts.Store(n.engine)
	n.issuer, err = auth.NewIssuer(n.engine, host.Now)
	if err != nil {
		return err
	}
	n.verifier, err = auth.NewVerifier(auth.VerifierConfig{Directory: n.engine, Now: host.Now})
	if err != nil {
		return err
	}
	n.joins.open(join.Handler(n.engine, n.log.With("part", "join")))
	return nil
}

// openCertificates issues the certificates of the API.
func (n *node) openCertificates() error { return n.pki.OpenServer(n.cfg.ServerConfig()) }

// serve answers requests on a listener until ctx ends or something fails, then drains. ready is called once the node can
// answer. When it returns, nothing that it started uses the parts any more.
func (n *node) serve(ctx context.Context, ready func(address string) error) error {
	proxies, err := n.cfg.ProxyNetworks()
	if err != nil {
		return err
	}
	cfg := api.Config{
		Proxies: proxies,
		Now:     host.Now,
		Engine:  n.engine, Auth: n.verifier, Tokens: n.issuer, State: n.state, Health: n.health, Ready: n.ready, Log: n.log.With("part", "api"),
		TLS:   api.TLSConfig(n.cfg.TLS.Allow12, n.cfg.TLS.ClientCertificates == config.ClientCertificatesRequest, n.pki.Server().GetCertificate),
		Rules: n.cfg.SignIn.Rules(), BaseURL: n.cfg.SignIn.BaseURL, Passkeys: n.passkeys, SpoolDir: n.cfg.Dir().Path("spool"),
		Limits: api.Limits{
			Connections: n.cfg.Limits.Connections, Streams: n.cfg.Limits.Streams, RequestMemory: n.cfg.Limits.RequestMemoryBytes,
		},
	}
	if n.signIn != nil {
		cfg.SignIn = n.signIn
	}
	if n.cfg.Audit.Public {
		cfg.LogFiles = signedLogs{n}.File
	}
	cfg.Pages = func(api http.Handler) (http.Handler, error) { return console.New(api, n.log.With("part", "console")) }
	server, err := api.New(cfg)
	if err != nil {
		return err
	}
	n.activity.watch(server, n.hsm)
	if err := n.startSinks(); err != nil {
		return err
	}
	n.keepers = make(chan *audit.Keeper)
	keeper, err := n.keeper(&n.cfg.Audit)
	if err != nil {
		return err
	}
	door, err := n.openDoor(ctx)
	if err != nil {
		return fmt.Errorf("the API cannot listen: %w", err)
	}
	listeners, address := door.listeners, door.reached

	stopMetrics, err := n.serveMetrics(ctx, server)
	if err != nil {
		return err
	}
	defer stopMetrics()

	// This runs before the first connection, so that local commands can verify it.
	n.pki.Server().OnChange(func() {
		if err := n.showOpen(door.access()); err != nil {
			n.log.Warn("how the node is reached could not be written down", "error", err)
		}
	})
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var loops sync.WaitGroup
	loops.Go(func() { _ = n.hsm.Run(background) }) // it returns nil
	loops.Go(func() { n.pki.Server().Run(background, certificateLook) })
	loops.Go(func() { n.tend(background) })
	loops.Go(func() { n.keepClock(background) })
	duties := time.NewTicker(dutyInterval)
	defer duties.Stop()
	loops.Go(func() { n.duties(background, duties.C) })
	loops.Go(func() { n.announce(background) })
	loops.Go(func() { n.keepMasterKeys(background) })
	loops.Go(func() { n.keepAudit(background, keeper) })
	loops.Go(func() { n.keepNotary(background) })
	loops.Go(func() { n.lookAtCluster(background) })
	loops.Go(func() { n.watchPreviousCluster(background) })
	loops.Go(func() { n.watchSigning(background) })
	loops.Go(func() { n.tellSpent(background) })
	served := make(chan error, len(listeners))
	var serving sync.WaitGroup
	for _, l := range listeners {
		serving.Go(func() { served <- server.Serve(l) })
	}

	stopMachine := n.serveMachine()
	defer stopMachine()
	n.systemd().Ready("serving https://" + address)
	loops.Go(func() { n.systemd().RunWatchdog(background, func() { n.state() }) })
	failure := n.await(ctx, served, func() error { return ready(address) })
	if !errors.Is(failure, ErrSealed) && !errors.Is(failure, ErrUpgrade) { // then the program goes on, or another one in its place
		n.systemd().Stopping()
	}

	timeout := n.cfg.ShutdownTimeout
	if timeout == 0 {
		timeout = config.DefaultShutdownTimeout
	}
	if errors.Is(failure, ErrSealed) {
		timeout = sealDrain
	}
	drain, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	err = server.Shutdown(drain)
	serving.Wait()
	close(served)
	for late := range served {
		if !errors.Is(late, http.ErrServerClosed) {
			err = errors.Join(err, late)
		}
	}
	stop()
	return errors.Join(failure, err, waitFor(&loops, stopTimeout))
}

// await calls ready, then waits for a reason to stop: an error, or nil when ctx has ended.
func (n *node) await(ctx context.Context, served <-chan error, ready func() error) error {
	leased := make(chan struct{})
	waiting, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		defer close(leased)
		n.awaitOthers(waiting)
		n.syncClock(waiting)
		n.clockSynced.Store(true)
		n.awaitMasterKeys(waiting)
	}()
	for {
		select {
		case <-ctx.Done():
			n.log.Info("stopping: requests that run are answered first")
			return nil
		case <-n.seal.done():
			n.log.Warn("the node is sealed: it logs out of the token and forgets its keys")
			return ErrSealed
		case <-n.shutdown.done():
			n.log.Info("cluster shutdown: stopping after the running requests")
			n.cluster.PlanShutdown()
			return nil
		case <-n.upgrades.ended.done():
			n.log.Info("restarting: requests that run are answered first")
			return ErrUpgrade
		case <-n.hangups:
			n.reload()
		case err := <-n.cluster.Failed():
			n.log.Error("replicated state failed, so this node stops", "error", err)
			return err
		case err := <-served:
			return fmt.Errorf("API listener: %w", err)
		case <-leased:
			if ctx.Err() != nil {
				continue
			}
			if err := ready(); err != nil {
				return err
			}
			leased = nil
		}
	}
}

// masterKeyWait is how long a node that starts waits for master keys that its token lacks.
const masterKeyWait = 5 * time.Minute

// awaitOthers waits until this node can serve: at once in a cluster of one, else when it has all that was committed before, and a lease.
func (n *node) awaitOthers(ctx context.Context) {
	notice := time.AfterFunc(waitNotice, func() {
		n.log.Info("waiting for the other nodes: this one serves when it has contact with a majority of the cluster", "state", n.cluster.Status().Reason)
	})
	defer notice.Stop()
	for n.cluster.Ready(ctx) != nil && ctx.Err() == nil {
		select {
		case <-ctx.Done(): // a node that has stopped says so by itself
		case <-time.After(waitNotice):
		}
	}
}

// awaitMasterKeys waits until the token has the master keys in use, which it gets now if the node has just joined. Without them the node goes
// on too, and opens what it can.
func (n *node) awaitMasterKeys(ctx context.Context) {
	for wait := time.Now().Add(masterKeyWait); n.engine.AwaitsMasterKey() && ctx.Err() == nil && time.Now().Before(wait); {
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// waitFor waits for goroutines, but not forever: one that calls a token which never answers must not keep the node from
// stopping.
func waitFor(goroutines *sync.WaitGroup, timeout time.Duration) error {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		goroutines.Wait()
	}()
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-ended:
		return nil
	case <-timer.C:
		return errors.New("a background task still waits for the token or the disk")
	}
}

// tend drops cached keys that have outlived the token's grace, on a node that nobody calls too, and logs each change of the
// node's state with the causes that /health/state does not show to everybody.
func (n *node) tend(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	last, told := wire.StateOperational, map[string]bool{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.engine.Tend()
			n.keepMembers()
			told = n.logNotices(told)
			if s := n.state(); s.State != last {
				n.log.Warn("the node's state changed", "from", last, "to", s.State, "reasons", s.Reasons,
					"audit", n.audit.Status().Reason, "ledger", n.cluster.Status().Reason)
				last = s.State
			}
		}
	}
}

// openSignIn makes the identity providers and the relying party of passkeys. What browsers keep for them is sealed under a key that all nodes
// of the cluster derive alike.
func (n *node) openSignIn(ctx context.Context) error {
	if n.cfg.SignIn.BaseURL == "" {
		return nil
	}
	key, err := derive.Key(ctx, n.hsm, 1, derive.Session, n.identity.ClusterID)
	if err != nil {
		return err
	}
	n.onClose(closer(func() error { key.Destroy(); return nil }))
	if n.cfg.SignIn.RelyingPartyID() != "" {
		if n.passkeys, err = passkey.New(n.cfg.SignIn.BaseURL, key, nil); err != nil {
			return err
		}
	}
	if len(n.cfg.SignIn.Providers) == 0 {
		return nil
	}
	if n.signIn, err = n.cfg.SignIn.Open(key); err != nil {
		return fmt.Errorf("identity providers: %w", err)
	}
	return nil
}
