package recoverytest

import (
	"fmt"
	"slices"
	"strings"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/record/stamp"
)

// eventSet is a set of event numbers.
type eventSet [16]uint64

func (s eventSet) has(n int) bool { return s[n/64]&(1<<(n%64)) != 0 }

func (s *eventSet) add(n int) { s[n/64] |= 1 << (n % 64) }

func (s eventSet) union(o eventSet) eventSet {
	for i := range s {
		s[i] |= o[i]
	}
	return s
}

// knowledge is the causal past of a state. The two sets differ by the backups that were restored only in part.
type knowledge struct{ sure, maybe eventSet }

func (k knowledge) with(o knowledge) knowledge {
	return knowledge{k.sure.union(o.sure), k.maybe.union(o.maybe)}
}

// truth records the events that have granted and revoked each permit, on any site.
type truth struct {
	pasts                       []eventSet       // by event number
	granted, revoked, withdrawn map[permit][]int // a restore withdraws; a command revokes
	unstamped                   eventSet         // the events before protocol version 5
	writes                      eventSet         // the commands that granted or revoked a permit
	policies                    map[string]int   // the event that defined each expression
	numbers                     map[string]string
	numberedIn                  map[string]uint64   // the history that wrote each entry of numbers
	values                      map[string][]string // the values that each version number of a secret has had
	removals                    map[string][]int    // the removals of a whole secret or transit key, by tenant and name
	unusable                    map[string]bool     // the signing keys that were restored after their master key was retired
	leftOut                     map[string][]int    // the restores that did not bring a subject back
	withheld                    map[permit][]int    // the restores that kept a lost grant from a rolled-back application
	accounts                    accountEvents
}

func newTruth() truth {
	return truth{
		granted: map[permit][]int{}, revoked: map[permit][]int{}, withdrawn: map[permit][]int{},
		numbers: map[string]string{}, values: map[string][]string{}, leftOut: map[string][]int{},
		removals: map[string][]int{}, unusable: map[string]bool{}, policies: map[string]int{},
		numberedIn: map[string]uint64{}, withheld: map[permit][]int{}, accounts: newAccountEvents(),
	}
}

// newEvent adds an event to the past of a site.
func (t *truth) newEvent(s *site) int {
	n := len(t.pasts)
	t.pasts = append(t.pasts, s.maybe)
	s.sure.add(n)
	s.maybe.add(n)
	return n
}

func anyIn(events []int, set eventSet) bool { return slices.ContainsFunc(events, set.has) }

// stillRevoked reports whether a state knows of a revocation that nobody has knowingly reversed.
func (t *truth) stillRevoked(p permit, k knowledge) bool {
	grants := t.granted[p]
	if p.what != exists {
		grants = slices.Concat(grants, t.leftOut[p.subject])
	}
	return slices.ContainsFunc(t.revoked[p], func(revocation int) bool {
		return k.sure.has(revocation) && !slices.ContainsFunc(grants, func(grant int) bool {
			return k.maybe.has(grant) && t.pasts[grant].has(revocation)
		})
	})
}

// mayHaveDeleted reports whether a state may know that a subject was deleted.
func (t *truth) mayHaveDeleted(subject string, k knowledge) bool {
	return anyIn(t.revoked[permit{subject, exists}], k.maybe)
}

// observe records the effects of an ordinary command, which is nil if it was rejected.
func (w *world) observe(s *site, c command.Command, changes memdb.Changes) {
	event := w.newEvent(s)
	if !s.since5() {
		w.unstamped.add(event)
	}
	w.accounts.observe(c, changes, event)
	for _, change := range byIdentity(changes) {
		before, after := describe(change.Before), describe(change.After)
		if !slices.Equal(before.permits, after.permits) {
			w.writes.add(event)
		}
		for _, what := range after.permits {
			if p := (permit{after.subject, what}); !slices.Contains(before.permits, what) {
				w.granted[p] = append(w.granted[p], event)
			}
		}
		for _, what := range before.permits {
			if p := (permit{before.subject, what}); !slices.Contains(after.permits, what) {
				w.revoked[p] = append(w.revoked[p], event)
			}
		}
		if p := (permit{before.subject, usable}); before.material && !after.material { // even if it was scheduled before
			w.revoked[p] = append(w.revoked[p], event)
		}
		if change.Deleted() {
			for _, id := range tombstonesOf(change.Before) {
				w.revoked[permit{id, exists}] = append(w.revoked[permit{id, exists}], event)
			}
		}
		if change.Created() {
			w.checkNewNumber(s, change.After, after.subject)
		}
	}
	var disabled string // disabling is a revocation even if a rollback has done it before
	switch c := c.(type) {
	case command.ScheduleSecretDestruction:
		if name := secretName(c.Secret); len(c.Versions) == 0 && !c.Cancel {
			w.removals[name] = append(w.removals[name], event)
		}
	case command.DeleteTransitKey:
		if name := c.Tenant + " " + firstName(c.Name); c.Below == 0 {
			w.removals[name] = append(w.removals[name], event)
		}
	case command.PutPolicy:
		w.policies[c.Policy.Expression] = event
	case command.SetUserStatus:
		if c.Status == entity.Disabled {
			disabled = c.User
		}
	case command.SetApplicationStatus:
		if c.Status == entity.Disabled {
			disabled = c.Application
		}
	}
	if p := (permit{disabled, usable}); disabled != "" {
		w.revoked[p] = append(w.revoked[p], event)
	}
}

// firstName returns the name that a transit key had before it was set aside.
func firstName(name string) string { return name[strings.LastIndex(name, ".")+1:] }

// byIdentity pairs the old and new records of contexts, named keys and secret versions by subject, because they can move.
func byIdentity(changes memdb.Changes) (paired memdb.Changes) {
	at := map[string]int{}
	pair := func(table string, record any) *memdb.Change {
		subject := describe(record).subject
		if _, found := at[subject]; !found {
			at[subject], paired = len(paired), append(paired, memdb.Change{Table: table})
		}
		return &paired[at[subject]]
	}
	for _, c := range changes {
		if c.Table != "contexts" && c.Table != "objects" && c.Table != "secretversions" {
			paired = append(paired, c)
			continue
		}
		if c.Before != nil {
			pair(c.Table, c.Before).Before = c.Before
		}
		if c.After != nil {
			pair(c.Table, c.After).After = c.After
		}
	}
	return paired
}

// secretName identifies a secret together with those that a restore has put beside it.
func secretName(r entity.SecretRef) string {
	path, _, _ := strings.Cut(r.Path, ".restored-")
	path, _, _ = strings.Cut(path, ".deleted-")
	return r.Tenant + " " + r.Store + "/" + path
}

// tombstonesOf returns the further subjects that are deleted with a record. A restore merges contexts and stores that
// have the same name, and they are then deleted together.
func tombstonesOf(record any) (subjects []string) {
	switch r := record.(type) {
	case *keys.Version:
		return []string{"context of " + r.ID}
	case *entity.SecretStore:
		for _, id := range r.MergedIDs {
			subjects = append(subjects, "merged "+id)
		}
	}
	return subjects
}

// checkNewNumber checks that no other site has given a new version's number to another value.
func (w *world) checkNewNumber(s *site, record any, value string) {
	var name string
	switch v := record.(type) {
	case *keys.Version:
		if v.Imported { // it keeps the number that it has in its source
			return
		}
		name = fmt.Sprint(keyOf(s.view(), v), " version ", v.Number)
	case *entity.SecretVersion:
		w.values[v.ID()] = append(w.values[v.ID()], value)
		name = fmt.Sprint(v.SecretRef, s.view().Tenant(v.Tenant).Secret(v.Store, v.Path).CreatedAt, " version ", v.Number)
	default:
		return
	}
	// A history picks the size of its reservation from 990,000, so two may pick the same.
	history, first := firstField(record, "Stamps").(stamp.Set).Born.History, w.numberedIn[name]
	sameSize := history != first && history%990_000 == first%990_000
	if other := w.numbers[name]; other != "" && !w.releasedFork && !sameSize {
		w.failf("%s names both %s and %s", name, other, value)
	}
	w.numbers[name], w.numberedIn[name] = value, history
}
