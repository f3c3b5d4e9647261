package recoverytest

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"cryptoserve/cluster/state"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
)

// This file checks that an untouched fork plus the newer backup equals the original, apart from what the plan lists. It
// compares every field of every kind, except those in exceptions_test.go.

// recoverUntouched forks a site from one of its backups, and restores the site's current state into the fork.
func (w *world) recoverUntouched(s *site) {
	own := slices.DeleteFunc(slices.Clone(w.backups), func(b *backup) bool { return b.of != s })
	if len(own) == 0 || s.unfinished != nil {
		return
	}
	from, newer := oneOf(w, own...), w.snapshot(s)
	if from.since5() != s.since5() {
		return // nothing orders the writes before the finalization, unless the backup's run was recorded
	}
	fork := w.untouchedFork(from)
	if entity.ConflictingGeneration(fork.view().MasterKeys(), newer.MasterKeys()) != 0 {
		return
	}
	w.recoveries++
	w.finalizeAlone(fork, newer.restoreVersion())
	r := &restoration{world: w, site: fork, backup: newer, options: w.restoreOptions(w.coin())}
	w.logf(s, "RECOVERY of a fork of %s, roll back: %t", from.name, r.options.RollBack)
	r.rehearse()
	r.restoreOn(fork)
	w.compared = [...]*facts{from.facts, newer.facts, factsOf(fork.view())}
	r.compareWithOriginal(s.restored == 0)
}

func (w *world) untouchedFork(from *backup) *site {
	if w.coin() {
		fork := from.clone("fork")
		survivor := from.View().ActiveMembers()[0].ID
		w.apply(fork, command.ResetMembers{Survivor: survivor, At: w.now, History: w.Uint64() | 1, Index: fork.index})
		return fork
	}
	fork := w.newSite(newestVersion)
	copied, err := from.CopyInto(fork.view(), w.now, nil)
	w.must(err)
	fork.db = w.reload(copied)
	return fork
}

// finalizeAlone raises the protocol version of a site that the truth does not track.
func (w *world) finalizeAlone(s *site, version uint32) {
	if s.view().Cluster().ProtocolVersion() < version {
		w.apply(s, command.FinalizeVersion{Version: version})
	}
}

// difference is a field in which the recovered state differs from the original. If either lacks the record, the field
// is "missing" or "extra".
type difference struct {
	*restoration
	kind, field string
	want, got   any // the records
}

// compareWithOriginal checks the property. Listing everything would satisfy it, so if the original has had only
// ordinary writes, the plan's general line about a record's other fields is no excuse.
func (r *restoration) compareWithOriginal(ordinary bool) {
	want, got := byName(r.backup.View()), byName(r.site.view())
	all := maps.Clone(got)
	maps.Copy(all, want)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		kind := reflect.TypeOf(all[name]).Elem().Name()
		for _, field := range differingFields(want[name], got[name]) {
			d := difference{r, kind, field, want[name], got[name]}
			if !d.excepted() && !r.listsAsLost(all[name], ordinary) {
				r.failf("%s.%s is not recovered: %s (%s)\nwant %+v\ngot  %+v\nskipped: %q",
					kind, field, name, describe(all[name]).subject, d.want, d.got, r.plan.Skipped.Lines)
			}
		}
	}
}

// byName returns the records of a state by their kind and the name that clients use.
func byName(v *state.View) map[string]any {
	records := map[string]any{}
	for table, record := range v.Records() {
		var name any
		switch r := record.(type) {
		case *entity.Secret:
			name = r.SecretRef
		case *entity.SecretVersion:
			name = r.ID()
		case *entity.SecretStore:
			name = r.Name
		case *entity.Custodians, *entity.Cluster:
		default:
			name = firstField(record, "ID", "Name", "KeyID", "Key", "Hash", "Token", "Generation", "Number", "Version")
		}
		records[fmt.Sprintln(table, firstField(record, "Tenant"), name)] = record
	}
	return records
}

func firstField(record any, names ...string) any {
	for _, name := range names {
		if f := reflect.ValueOf(record).Elem().FieldByName(name); f.IsValid() {
			return f.Interface()
		}
	}
	return ""
}

func differingFields(want, got any) []string {
	switch {
	case got == nil:
		return []string{"missing"}
	case want == nil:
		return []string{"extra"}
	}
	return differingPaths("", reflect.ValueOf(want), reflect.ValueOf(got))
}

func differingPaths(path string, want, got reflect.Value) (paths []string) {
	switch kind := want.Kind(); {
	case reflect.DeepEqual(want.Interface(), got.Interface()):
	case (kind == reflect.Slice || kind == reflect.Map) && want.Len()+got.Len() == 0:
	case kind == reflect.Pointer && !want.IsNil() && !got.IsNil():
		return differingPaths(path, want.Elem(), got.Elem())
	case kind == reflect.Slice && want.Len() == got.Len() && want.Type().Elem().Kind() == reflect.Struct:
		for i := range want.Len() {
			paths = append(paths, differingPaths(path, want.Index(i), got.Index(i))...)
		}
	case kind == reflect.Struct:
		for f, value := range want.Fields() {
			paths = append(paths, differingPaths(path+"."+f.Name, value, got.FieldByIndex(f.Index))...)
		}
	default:
		return []string{path[1:]}
	}
	return paths
}

// listsAsLost reports whether the plan says that a record, or the key or store that holds it, does not come back whole.
func (r *restoration) listsAsLost(record any, ordinary bool) bool {
	var names []string
	switch v := record.(type) {
	case *entity.Context:
		names = []string{v.FirstName()}
	case *keys.NamedKey:
		names = []string{firstName(v.Name), firstName(v.Context)}
	case *keys.Version:
		names = []string{v.ID, firstName(v.KeyName), firstName(v.Context)}
	case *entity.Secret:
		names = []string{strings.TrimPrefix(secretName(v.SecretRef), v.Tenant+" "), "store " + v.Store}
	case *entity.SecretVersion:
		names = []string{strings.TrimPrefix(secretName(v.SecretRef), v.Tenant+" "), "store " + v.Store}
	case *entity.MasterKey:
		names = []string{fmt.Sprint("generation ", v.Generation)}
	case *keys.LegacyMaster:
		names = []string{"imported master key"}
	default:
		names = []string{fmt.Sprint(firstField(record, "Name", "KeyID")), fmt.Sprint(firstField(record, "ID"))}
	}
	entries := slices.Concat(r.plan.Skipped.Entries, r.plan.Added.Entries, r.plan.Kept.Entries)
	return slices.ContainsFunc(entries, func(e entity.PlanEntry) bool {
		says := func(text string) bool { return text != "" && strings.Contains(e.Text, text) }
		switch {
		case !slices.ContainsFunc(names, says), says(sharesLabel):
			return false
		case says("differs from the backup"), says("remains deleted"), says("is restored as disabled"):
			return !ordinary || says("_aside.") // a grant does not follow a key to another name
		default:
			return e.Effect == entity.PlanRepeat || e.Urgent || says("renamed") || says("under this")
		}
	})
}
