package recoverytest

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"strings"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/credential"
	"cryptoserve/engine/record/entity"
)

const (
	maxSites    = 3
	maxBackups  = 6
	shownSteps  = 25
	shownLength = 330
)

// world is one run: a few sites, their backups, and the truth about both.
type world struct {
	*rand.Rand
	*tally
	truth
	seed     uint64
	now      int64
	serial   int
	sites    []*site
	backups  []*backup
	menu     []generator
	log      []logLine
	compared [3]*facts // the cluster, backup and result of the latest restore
	// releasedFork means that a released version has forked a site. Those versions reserved no version numbers and
	// stamped no writes.
	releasedFork bool
}

// site is a cluster.
type site struct {
	name  string
	db    *memdb.MemDB
	index uint64
	knowledge
	unfinished *backup // the backup of an interrupted restore
	restored   int     // the number of in-place restores in its past
}

func (s *site) view() *state.View { return state.NewView(s.db, s.index) }

func (s *site) since5() bool { return state.ViewInTxn(s.db.Txn(false), s.index).Cluster().Since5() }

func (s *site) since6() bool { return state.ViewInTxn(s.db.Txn(false), s.index).Cluster().Since6() }

func (s *site) clone(name string) *site {
	return &site{name: name, db: s.db.Snapshot(), index: s.index, knowledge: s.knowledge, restored: s.restored}
}

// backup is a backup, and also a stale replica of its site.
type backup struct {
	*state.Backup
	*site
	facts *facts
	of    *site
	at    int64
}

type logLine struct {
	site, text string
	command    command.Command
}

// violation is the panic that ends a run.
type violation string

func (w *world) failf(format string, args ...any) { panic(violation(fmt.Sprintf(format, args...))) }

func (w *world) must(err error) {
	if err != nil {
		w.failf("%v", err)
	}
}

func (w *world) logf(s *site, format string, args ...any) {
	w.log = append(w.log, logLine{site: s.name, text: fmt.Sprintf(format, args...)})
}

func newWorld(seed uint64, total *tally) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), tally: total, truth: newTruth(), seed: seed, now: 1_800_000_000_000}
	for _, group := range generators { // each run favors some groups, so that their commands meet on the same records
		for range []int{0, 1, 1, 6}[w.IntN(4)] {
			w.menu = append(w.menu, group...)
		}
	}
	w.menu = append(w.menu, tenantCommands...)
	w.menu = append(w.menu, approverCommands...)
	return w
}

// report calls play, and returns a report of the first violation, or "".
func (w *world) report(play func()) (failure string) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case violation:
			failure = fmt.Sprintf("seed %d: %s\n%s", w.seed, r, w.lastSteps()+w.evidence(string(r)))
		default:
			failure = fmt.Sprintf("seed %d: panic: %v\n%s%s", w.seed, r, debug.Stack(), w.lastSteps())
		}
	}()
	play()
	return ""
}

// run takes random steps, starting at a random protocol version.
func (w *world) run() { w.runFrom(oldestVersion + w.Uint32N(newestVersion-oldestVersion+1)) }

func (w *world) runFrom(version uint32) {
	first := w.newSite(version)
	w.populate(first)
	w.sites = []*site{first}
	w.backUp(first)
	for range stepsPerRun {
		w.steps++
		switch s, n := oneOf(w, w.sites...), w.IntN(200); {
		case n < 6:
			w.backUp(s)
			w.checkRetention(s)
			w.checkDefaultBackup()
		case n < 8:
			w.fork(oneOf(w, w.backups...))
		case n < 14:
			w.restoreAny(s)
		case n < 18:
			w.recoverUntouched(s)
		case n < 20:
			w.coldStart(s)
		case n < 22:
			w.rollBackAny(s)
		default:
			w.ordinary(s)
		}
	}
}

// lastSteps lists the last steps, or all of them if a single run is replayed.
func (w *world) lastSteps() string {
	var b strings.Builder
	for i, line := range w.log {
		if i < len(w.log)-shownSteps && *stepCount != 1 {
			continue
		}
		if line.command != nil {
			fields, _ := json.Marshal(line.command)
			line.text = fmt.Sprintf("%s %.*s", reflect.TypeOf(line.command).Name(), shownLength, abridge(fields))
		}
		fmt.Fprintf(&b, "%4d %s: %s\n", i, line.site, line.text)
	}
	return b.String()
}

// evidence lists the records that a message names, and the histories, as they were in the latest restore.
func (w *world) evidence(message string) string {
	var b strings.Builder
	for i, f := range w.compared {
		if f == nil {
			continue
		}
		for table, record := range f.Records() {
			if subject := describe(record).subject; table == "history" || subject != "" && strings.Contains(message, subject) {
				fields, _ := json.Marshal(record)
				fmt.Fprintf(&b, "%s, %s: %s\n", [...]string{"before", "backup", "after"}[i], table, abridge(fields))
			}
		}
	}
	return b.String()
}

// abridge removes the fields with zero values, and the nesting, from JSON.
func abridge(fields []byte) string {
	var kept []string
	for _, field := range strings.FieldsFunc(string(fields), func(r rune) bool { return strings.ContainsRune(",{}[]", r) }) {
		switch name, value, _ := strings.Cut(field, ":"); {
		case name[0] != '"', value == "0", value == `""`, value == "null", value == "false", value == "" && strings.HasSuffix(field, ":"):
		default:
			kept = append(kept, strings.ReplaceAll(field, `"`, ""))
		}
	}
	return strings.Join(kept, " ")
}

// oldestVersion is the lowest protocol version at which a run starts.
const oldestVersion = 4

// newestVersion is the protocol version of a new cluster.
var newestVersion = command.LatestVersion()

// newSite returns a cluster with one member and no tenants.
func (w *world) newSite(version uint32) *site {
	s := &site{name: w.id("site"), db: state.New()}
	cluster, member := statetest.NewCluster(), statetest.NewMember(statetest.JoinNodeID(w.next()))
	cluster.Cluster.ID, cluster.Cluster.CreatedAt, cluster.Cluster.CommandVersion = w.id("cls"), w.now, version
	member.Member.CommandVersion = command.LatestVersion()
	w.mustSubmit(s, cluster)
	w.mustSubmit(s, member)
	w.logf(s, "starts at protocol version %d", version)
	return s
}

func (w *world) populate(s *site) {
	for _, create := range []generator{
		createTenant, createOwner, createUser, createUser, createContext, createTransitKey, createKey, createStore, createStore,
		createApplication, createApplication, createIssuer, putSecret,
	} {
		w.try(s, create)
	}
}

// apply commits a command, and returns its outcome and writes.
func (w *world) apply(s *site, c command.Command) (command.Outcome, memdb.Changes) {
	decoded, err := command.Decode(statetest.Encoded(c))
	w.must(err)
	before, txn := s.view(), s.db.Txn(true)
	txn.TrackChanges()
	s.index++
	out := state.Apply(txn, s.index, decoded)
	changes := txn.Changes()
	txn.Commit()

	if !s.view().SeenWrites().Covers(before.SeenWrites()...) {
		w.failf("%T removed seen writes, so followers would reject the next snapshot", c)
	}

	if out.Refused == 0 {
		w.accepted[reflect.TypeOf(c)]++
		if w.onAccepted != nil {
			w.onAccepted(before, decoded)
		}
	}
	return out, changes
}

// submit commits a command that is not part of a recovery, and records its effects as the truth.
func (w *world) submit(s *site, c command.Command) command.Outcome {
	out, changes := w.apply(s, c)
	if out.Refused == 0 || len(changes) > 0 {
		inner, _ := state.Innermost(c)
		w.log = append(w.log, logLine{site: s.name, command: inner})
		if out.Refused != 0 {
			inner = nil
		}
		w.observe(s, inner, changes)
	}
	if s.view().AwaitsRenewal() { // the leader renews the history before the next write
		w.coldStart(s)
	}
	return out
}

func (w *world) mustSubmit(s *site, c command.Command) {
	if out := w.submit(s, c); out.Refused != 0 {
		w.failf("%T: got rejection %q, want success", c, out.Detail)
	}
}

// ordinary submits a random command.
func (w *world) ordinary(s *site) {
	for !w.try(s, oneOf(w, w.menu...)) {
		continue
	}
}

// try submits a generator's command, unless the site lacks the records or the protocol version for it.
func (w *world) try(s *site, generate generator) bool {
	defer func() {
		if r := recover(); r != nil && r != (impossible{}) {
			panic(r)
		}
	}()
	w.now++
	txn := s.db.Txn(false)
	g := &gen{world: w, site: s, txn: txn}
	c := generate(g)
	if command.KindVersion(reflect.TypeOf(c)) > pick[entity.Cluster](g, "cluster").ProtocolVersion() {
		return false
	}
	before := s.view()
	if w.submit(s, c); before.Cluster().Since5() && unattributed(s.view()) > unattributed(before) {
		w.failf("%T created a credential without recording its issuer", c)
	}
	return true
}

// unattributed counts the credentials whose issuer is unknown.
func unattributed(v *state.View) (n int) {
	for _, t := range v.Tenants() {
		for _, g := range credential.ForUser(credential.In(v), &entity.User{ID: "nobody", Tenant: t.ID}, credential.Options{}).Report(0) {
			if g.Verdict == credential.Unattributed {
				n += len(g.Labels)
			}
		}
	}
	return n
}

func (w *world) snapshot(s *site) *backup {
	view := s.view()
	b, err := state.NewBackup(view, view.Cluster().ID, 1)
	w.must(err)
	id := fmt.Sprintf("backup_20270101t000000z_%016d", w.next())
	return &backup{Backup: b, site: s.clone(id), facts: factsOf(view), of: s, at: w.now}
}

func (w *world) backUp(s *site) { w.keep(s, w.snapshot(s)) }

func (w *world) keep(s *site, b *backup) {
	w.logf(s, "BACKUP %s", b.name)
	if !s.since5() && w.IntN(4) > 0 { // the run is missing if it was evicted or the node failed
		w.mustSubmit(s, command.RecordBackup{Run: entity.BackupRun{
			ID: w.id("run"), Backup: b.name, Target: "local", At: w.now, Index: b.Index, Digest: b.Digest,
		}})
	}
	w.backups = add(w, w.backups, b, maxBackups)
}

// add appends an element to a list or, if the list is full, replaces a random one.
func add[T any](w *world, list []T, element T, limit int) []T {
	if len(list) < limit {
		return append(list, element)
	}
	list[w.IntN(limit)] = element
	return list
}

func oneOf[T any](w *world, list ...T) T { return list[w.IntN(len(list))] }

func (w *world) next() int { w.serial++; return w.serial }

func (w *world) id(prefix string) string { return fmt.Sprintf("%s-%05d", prefix, w.next()) }

func (w *world) coin() bool { return w.IntN(2) == 0 }

// reload returns a new replica from a snapshot of a state.
func (w *world) reload(v *state.View) *memdb.MemDB {
	db := state.New()
	txn := db.Txn(true)
	w.must(v.EncodeItems(func(encoded []byte) error {
		_, err := state.DecodeItems(txn, encoded)
		return err
	}))
	txn.Commit()
	return db
}
