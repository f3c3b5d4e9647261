package state

import (
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

// setPatterns replaces the prefix grants and secret grants of the application of tenant "ten-a".
func setPatterns(p entity.PatternGrants) command.ChangeApplication {
	grants := statetest.NewApplication("ten-a", "", statetest.Orchard).Application.Grants
	return command.ChangeApplication{
		Tenant: "ten-a", Application: statetest.AppID("ten-a"), Grants: grants, Before: grants, Patterns: &p,
	}
}

func cellarGrants(prefix string, write bool) entity.PatternGrants {
	return entity.PatternGrants{
		Prefixes: []entity.PrefixGrant{{Prefix: prefix, Decrypt: true, Manage: write}},
		Secrets:  []entity.SecretGrant{{Store: statetest.Cellar, Path: prefix + "*", Read: true, Write: write}},
	}
}

// byApplication wraps c as a command of the application of tenant "ten-a".
func byApplication(target entity.Target, c command.Command) command.GuardedApplication {
	return command.GuardedApplication{
		Tenant: "ten-a", Application: statetest.AppID("ten-a"), Credential: command.Credential{KeyID: "kid", Certificate: true},
		Target: target, Command: statetest.Encoded(c),
	}
}

func TestPatternGrantRejections(t *testing.T) {
	if out := applyAll(t, world(t), setPatterns(cellarGrants("", true)))[0]; out.Refused != fault.Malformed {
		t.Errorf("before protocol version 4: %+v", out)
	}
	stale := setPatterns(entity.PatternGrants{})
	stale.PatternsBefore = new(cellarGrants("other", true))
	orchard := entity.Target{Context: statetest.Orchard}
	destruction := statetest.Destruction("ten-a", statetest.OrchardKey(1, 1))
	request := statetest.NewRequest("ten-a", "approval_2", statetest.UserID("ten-a", 1), 2, entity.ActionDestroyKey, destruction)
	for name, c := range map[string]struct {
		command command.Command
		want    fault.Kind
	}{
		"concurrent change": {stale, fault.Conflict},
		"unknown store":     {setPatterns(entity.PatternGrants{Secrets: []entity.SecretGrant{{Store: "attic", Path: "*"}}}), fault.NotFound},
		"dual control":      {byApplication(orchard, destruction), fault.Forbidden},
		"approval request":  {byApplication(orchard, request), fault.Malformed},
		"no target":         {byApplication(entity.Target{}, statetest.LeaseOne), fault.Forbidden},
	} {
		db := finalizedWorld(t)
		mustApply(t, db, setPatterns(cellarGrants("", true)))
		before := NewView(db, 0).Digest()
		if out := applyAll(t, db, c.command)[0]; out.Refused != c.want || NewView(db, 0).Digest() != before {
			t.Errorf("%s: got %+v, want Refused %v and an unchanged state", name, out, c.want)
		}
	}
	if !RevokesPermissions(command.Once{Command: statetest.Encoded(byApplication(orchard, destruction))}) ||
		RevokesPermissions(byApplication(orchard, statetest.LeaseOne)) {
		t.Error("an application's command is not fenced like the command that it wraps")
	}
}

// commandsToFinalize4 returns the commands that move the test world to protocol version 4.
func commandsToFinalize4(t *testing.T) []command.Command {
	t.Helper()
	var finalize []command.Command
	for _, m := range NewView(world(t), 0).ActiveMembers() {
		finalize = append(finalize, command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: 4})
	}
	return append(finalize, command.FinalizeVersion{Version: 4})
}

func TestRestoreKeepsNarrowedPatternGrants(t *testing.T) {
	finalize := commandsToFinalize4(t)
	wide, narrow := cellarGrants("a", true), cellarGrants("ab", false)
	for name, c := range map[string]struct{ backup, current, want entity.PatternGrants }{
		"unchanged": {wide, wide, wide}, "narrowed": {wide, narrow, narrow}, "widened": {narrow, wide, narrow},
		"removed": {backup: wide},
	} {
		after, _ := restoredAfter(t, append(finalize, setPatterns(c.backup)), []command.Command{setPatterns(c.current)})
		if got := after.Tenant("ten-a").Application(statetest.AppID("ten-a")).PatternGrants(); !got.Equal(c.want) {
			t.Errorf("%s: pattern grants: got %+v, want %+v", name, got, c.want)
		}
	}
}

// A grant that was added after the backup to limit one context under a prefix keeps its budget, but adds no permission.
func TestRestoreKeepsBudgetUnderPrefix(t *testing.T) {
	prefixOnly, limited := setPatterns(cellarGrants("", false)), setPatterns(cellarGrants("", false))
	budget := &entity.Budget{Records: 5, Seconds: 60}
	prefixOnly.Grants, limited.Before = nil, nil
	limited.Grants = []entity.Grant{{Context: statetest.Orchard, Encrypt: true, Decrypt: true, Budget: budget}}
	after, _ := restoredAfter(t, append(commandsToFinalize4(t), prefixOnly), []command.Command{limited})
	got, _ := after.Tenant("ten-a").Application(statetest.AppID("ten-a")).EffectiveGrant(statetest.Orchard)
	if got.Encrypt || !got.Decrypt || got.Budget == nil || *got.Budget != *budget {
		t.Errorf("grant %+v with budget %+v", got, got.Budget)
	}
}
