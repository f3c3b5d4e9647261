package entity

import "testing"

// A sole operator never needs approval. With two, operations that expose all tenants need both, and neither can remove
// the other first.
func TestDualControl(t *testing.T) {
	const now = 10 * dualControlGraceMillis
	ann, bob, puppet := &User{ID: "ann"}, &User{ID: "bob"}, &User{ID: "puppet", Controls: []Control{{User: "ann", Made: true}}}
	team := &User{ID: "team", Controls: []Control{{User: "first", Made: true}}}
	owner := &User{ID: "first"}
	back := &User{ID: "back", Controls: []Control{Recovery(now - RecoveryNoticePeriod + 1)}}
	longBack := &User{ID: "back", Controls: []Control{Recovery(now - RecoveryNoticePeriod)}}
	for name, c := range map[string]struct {
		operators       []*User
		begun, approver *User
		ended           int64
		version         uint32
		off, enough     bool
	}{
		"one operator":                       {operators: []*User{ann}, begun: ann, approver: ann, enough: true},
		"two, and one does both":             {operators: []*User{ann, bob}, begun: ann, approver: ann},
		"two, and nobody has begun":          {operators: []*User{ann, bob}, approver: ann},
		"two, and each does a half":          {operators: []*User{ann, bob}, begun: ann, approver: bob, enough: true},
		"one and an account of theirs":       {operators: []*User{ann, puppet}, begun: ann, approver: ann, enough: true},
		"their account beside another one":   {operators: []*User{ann, bob, puppet}, begun: ann, approver: puppet},
		"made by the first user":             {operators: []*User{owner, team}, begun: team, approver: team},
		"the first user, who made the rest":  {operators: []*User{owner, team}, begun: owner, approver: owner, enough: true},
		"just after the other one was ended": {operators: []*User{ann}, begun: ann, approver: ann, ended: now - dualControlGraceMillis + 1},
		"a day after that":                   {operators: []*User{ann}, begun: ann, approver: ann, ended: now - dualControlGraceMillis, enough: true},
		"came by a recovery, beside another": {operators: []*User{ann, back}, begun: ann, approver: back},
		"one who came by a recovery began":   {operators: []*User{ann, bob, back}, begun: back, approver: ann},
		"another, who was alone before":      {operators: []*User{ann, back}, begun: ann, approver: ann, enough: true},
		"nobody else is there":               {operators: []*User{back}, begun: back, approver: back, enough: true},
		"a week after the recovery":          {operators: []*User{ann, longBack}, begun: ann, approver: longBack, enough: true},
		"not asked for":                      {operators: []*User{ann, bob}, begun: ann, approver: ann, off: true, enough: true},
		"before the version is finalised":    {operators: []*User{ann, bob}, begun: ann, approver: ann, version: 2, enough: true},
	} {
		cluster := &Cluster{TwoPeople: !c.off, OperatorEnded: c.ended, CommandVersion: max(c.version, 3)}
		if c.version != 0 {
			cluster.CommandVersion = c.version
		}
		p := DualControl{Cluster: cluster, Operators: c.operators, First: func(string) string { return "first" }, At: now}
		if got := p.Satisfied(c.begun, c.approver); got != c.enough {
			t.Errorf("%s: Satisfied = %v, want %v", name, got, c.enough)
		}
	}
}
