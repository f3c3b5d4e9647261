package main

import (
	"fmt"
	"maps"
	"reflect"
	"slices"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/replaytest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// Recording every command at every protocol version would make replay several times slower. Each test instead
// contributes this many examples of each effect at a version, and of each difference between consecutive versions.
const (
	samplesPerEffect     = 1
	samplesPerDifference = 4
)

// samples counts the examples of each class.
type samples map[string]int

// take counts an example, and reports whether it is among the first of its class.
func (s samples) take(limit int, class ...any) bool {
	key := fmt.Sprintln(class...)
	s[key]++
	return s[key] <= limit
}

// chooseVersions tries a step's command at each protocol version from oldest on, and returns those worth recording.
func (s samples) chooseVersions(step replaytest.Step, c command.Command, before *memdb.MemDB, oldest uint32) map[uint32]bool {
	inner, _ := state.Innermost(c)
	kind := reflect.TypeOf(inner)
	chosen := map[uint32]bool{}

	var previous *replaytest.Result
	for step.Version = oldest; step.Version <= command.LatestVersion(); step.Version++ {
		result, err := step.Probe(before)
		if err != nil { // the rule needs a record that the state would have at this version
			previous = nil
			continue
		}

		effect := effectOf(result)
		if s.take(samplesPerEffect, step.Source, kind, step.Version, effect) {
			chosen[step.Version] = true
		}

		differs := previous != nil && !sameResult(*previous, result)
		if differs && s.take(samplesPerDifference, step.Source, kind, step.Version, effect, effectOf(*previous)) {
			chosen[step.Version-1] = true
			chosen[step.Version] = true
		}
		previous = &result
	}
	return chosen
}

// effectOf classifies a result by its rejection text and by the kinds of writes to each table.
func effectOf(result replaytest.Result) string {
	writes := map[string]bool{}
	for _, change := range result.Changes {
		writes[fmt.Sprint(change.Table, change.Created(), change.Deleted())] = true
	}
	return fmt.Sprint(result.Outcome.Detail, slices.Sorted(maps.Keys(writes)))
}

// sameResult reports whether two results are equal, apart from the cluster's protocol version.
func sameResult(a, b replaytest.Result) bool {
	return a.Outcome == b.Outcome && slices.EqualFunc(a.Changes, b.Changes, func(x, y memdb.Change) bool {
		return reflect.DeepEqual(withoutVersion(x.After), withoutVersion(y.After))
	})
}

func withoutVersion(record any) any {
	cluster, ok := record.(*entity.Cluster)
	if !ok {
		return record
	}

	plain := *cluster
	plain.CommandVersion = 0
	return plain
}
