package rules

import (
	"reflect"
	"testing"
	"time"
)

// Package policyeval reuses a rule's result unless the rule reports that it reads the size or the time. A variable that is
// computed from either must therefore be reported too.
func TestRulesReportTheInputsThatVary(t *testing.T) {
	changes := func(v *variable, change func(*Input)) bool {
		changed := sample()
		change(changed)
		return !reflect.DeepEqual(v.get(sample()).Value(), v.get(changed).Value())
	}

	for i := range variables {
		v := &variables[i]
		bySize := changes(v, func(in *Input) { in.Bytes = 1<<40 + 1 })
		byTime := changes(v, func(in *Input) { in.Time = time.Date(2031, 12, 24, 18, 30, 59, 1, time.UTC) })

		rule := compiled(t, v.name+" == "+v.name)
		if rule.Dynamic() != (bySize || byTime) || rule.ReadsTime() != byTime {
			t.Errorf("%s: got Dynamic %v and ReadsTime %v, want %v and %v", v.name, rule.Dynamic(), rule.ReadsTime(), bySize || byTime, byTime)
		}
	}
}
