package state

import (
	"errors"
	"testing"

	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

const registrant = "registrant"

var (
	endRegistrantSessions = command.EndSessions{Tenant: "ten-a", User: registrant}
	changeOwnPassword     = command.SetPassword{Tenant: "ten-a", User: registrant, Password: "second"}
	disableRegistrant     = command.SetUserStatus{Tenant: "ten-a", User: registrant, Status: entity.Disabled}
	enableRegistrant      = command.SetUserStatus{Tenant: "ten-a", User: registrant, Status: entity.Enabled}
	deleteRegistrant      = command.DeleteUser{Tenant: "ten-a", User: registrant}
)

func worldWithRegistrant(t *testing.T) *memdb.MemDB {
	db := finalized(NewView(worldAtProtocol(t, 4), 1))
	addRegistrant(t, db)
	return db
}

func addRegistrant(t *testing.T, db *memdb.MemDB) {
	mustApply(t, db, command.CreateUser{User: entity.User{
		ID: registrant, Tenant: "ten-a", Name: registrant, Status: entity.Enabled, Roles: []entity.Role{entity.Developer},
		Password: "first",
	}})

	edit(db, func(txn *memdb.Txn) {
		before := applicationOf(txn, "ten-a", statetest.AppID("ten-a"))
		own := *before
		own.CreatedBy = registrant
		recount(txn, tableApplications, before, &own)
	})
}

// registration returns the commands that register a client key, and a refresh token that is not tied to it.
func registration() []command.Command {
	key := addKey(1).(command.AddClientKey)
	key.Key.CreatedBy = registrant
	key.Key.Registered = true

	refresh := statetest.NewRefresh("ten-a", statetest.AppID("ten-a"), "registered", 9, 1, 1_000_000)
	refresh.Family.IssuedBy = registrant
	refresh.Family.Registered = true
	return []command.Command{key, refresh}
}

func wantRegistration(t *testing.T, v *View, valid bool) {
	t.Helper()
	a := v.Application(statetest.AppID("ten-a"))
	if got := a.ClientKey(clientKeyID(1)) != nil; got != valid {
		t.Errorf("the key is valid: %t, want %t", got, valid)
	}

	f := v.RefreshFamily("registered")
	if got := f != nil && !f.Revoked; got != valid {
		t.Errorf("the refresh token is valid: %t, want %t", got, valid)
	}

	if f != nil && f.Revoked && !f.EndedWithUser {
		t.Error("the refresh token counts as revoked on purpose, so the SDK cannot replace it")
	}
	if a.Withdrawals().RemovedClientKey(clientKeyID(1)) {
		t.Error("the key counts as removed on purpose, so the SDK cannot replace it")
	}
}

func TestRollbackOfRegistrations(t *testing.T) {
	type commands = []command.Command
	for name, tt := range map[string]struct {
		before, after commands // the backup
		valid         bool
	}{
		"in the backup":              {before: registration(), valid: true},
		"newer than the backup":      {after: registration(), valid: true},
		"newer than a password":      {after: append(commands{changeOwnPassword}, registration()...), valid: true},
		"ended since":                {before: registration(), after: commands{endRegistrantSessions}},
		"ended by a deletion since":  {before: registration(), after: commands{deleteRegistrant}},
		"the user is disabled again": {before: commands{disableRegistrant}, after: append(commands{enableRegistrant}, registration()...)},
	} {
		t.Run(name, func(t *testing.T) {
			db := worldWithRegistrant(t)
			mustApply(t, db, tt.before...)
			backup := backupOf(db.Snapshot())
			mustApply(t, db, tt.after...)

			wantRegistration(t, restoreConsistently(t, backup, NewView(db, 60)), tt.valid)
		})
	}
}

func TestRecoveryOfRegistrations(t *testing.T) {
	type commands = []command.Command
	for name, tt := range map[string]struct {
		shared, lost, since commands
		valid               bool
	}{
		"unrelated loss":         {shared: registration(), lost: commands{addKey(2)}, valid: true},
		"newer, unrelated loss":  {lost: commands{enableRegistrant}, since: registration(), valid: true},
		"lost end of sessions":   {shared: registration(), lost: commands{endRegistrantSessions}},
		"lost end, both changed": {shared: registration(), lost: commands{endRegistrantSessions}, since: commands{addKey(2)}},
		"lost, and ended since":  {lost: registration(), since: commands{endRegistrantSessions}},
		"newer, lost password":   {lost: commands{changeOwnPassword}, since: registration()},
		"newer, lost end":        {lost: commands{endRegistrantSessions}, since: registration()},
		"newer, lost suspension": {lost: commands{disableRegistrant, enableRegistrant}, since: registration()},
		"newer than a known end": {shared: commands{endRegistrantSessions}, lost: commands{addKey(2)}, since: registration(), valid: true},
		"newer, lost disabling":  {lost: commands{disableRegistrant}, since: registration()},
		"newer, lost deletion":   {lost: commands{deleteRegistrant}, since: registration()},
	} {
		t.Run(name, func(t *testing.T) {
			site := worldWithRegistrant(t)
			mustApply(t, site, tt.shared...)

			fork := site.Snapshot()
			mustApply(t, fork, command.RenewHistory{History: 77})
			mustApply(t, fork, tt.since...)
			mustApply(t, site, tt.lost...)

			wantRegistration(t, recoverInto(t, fork, site), tt.valid)
		})
	}
}

func TestWithdrawnProviderEndsRegistrations(t *testing.T) {
	db := worldWithRegistrant(t)
	mustApply(t, db, registration()...)
	federateRegistrant(db)

	edit(db, func(txn *memdb.Txn) {
		logOut(txn, []command.Logout{{Tenant: "ten-a", Issuer: "ldap:corp", Roles: entity.Roles}})
	})
	wantRegistration(t, NewView(db, 60), false)
}

func federateRegistrant(db *memdb.MemDB) {
	edit(db, func(txn *memdb.Txn) {
		replace(txn, tableUsers, userOf(txn, "ten-a", registrant), func(u *entity.User) {
			u.Issuer = "ldap:corp"
			u.Subject = registrant
		})
	})
}

func consentTo(db *memdb.MemDB, providers ...string) command.Command {
	settings := *tenantA(db).Record().EffectiveSettings()
	settings.AllowedProviders = providers
	settings.Revision++
	return command.ChangeSettings{Tenant: "ten-a", Settings: settings}
}

func TestWithdrawnConsentEndsRegistrationsUnlessRestored(t *testing.T) {
	db := worldWithRegistrant(t)
	federateRegistrant(db)
	mustApply(t, db, registration()...)
	mustApply(t, db, consentTo(db))
	backup := backupOf(db.Snapshot())
	mustApply(t, db, consentTo(db, "corp"))

	rolledBack := restoreConsistently(t, backup, NewView(db.Snapshot(), 60))
	if got := rolledBack.Tenant("ten-a").Record().EffectiveSettings().AllowedProviders; len(got) > 0 {
		t.Fatalf("the rollback kept the consent to %q", got)
	}
	wantRegistration(t, rolledBack, true)

	mustApply(t, db, consentTo(db))
	wantRegistration(t, NewView(db, 60), false)
}

func TestLostNodeIncidentEndsRegistrations(t *testing.T) {
	site := worldWithRegistrant(t)
	removed := &entity.Member{ID: "removed", Status: entity.MemberRemoved}
	edit(site, func(txn *memdb.Txn) { put(txn, tableMembers, removed) })

	fork := site.Snapshot()
	mustApply(t, fork, command.RenewHistory{History: 77})
	mustApply(t, fork, registration()...)
	mustApply(t, site, command.ContainNode{Member: "removed", At: 150})

	wantRegistration(t, recoverInto(t, fork, site), false)
}

func TestRecoveredEndOfAccessReachesAThirdSite(t *testing.T) {
	first := worldWithRegistrant(t)
	second := first.Snapshot()
	third := first.Snapshot()
	mustApply(t, first, endRegistrantSessions)
	mustApply(t, second, command.RenewHistory{History: 77})
	mustApply(t, third, command.RenewHistory{History: 78})
	mustApply(t, third, registration()...)

	recoverInto(t, second, first)
	wantRegistration(t, recoverInto(t, third, second), false)
}

func recoverInto(t *testing.T, survivor, lost *memdb.MemDB) *View {
	t.Helper()
	view := func() *View { return NewView(survivor, 60) }
	if err := backupOf(lost).Restore(view, entity.RestoreOptions{At: 5000}, proposeTo(survivor)); err != nil {
		t.Fatal(err)
	}
	return view()
}

func TestLostDeletionOfARestoredUserEndsRegistrations(t *testing.T) {
	site := worldWithRegistrant(t)
	beforeDeletion := site.Snapshot()
	fork := forkOf(t, site, 77)
	mustApply(t, fork, registration()...)

	mustApply(t, site, deleteRegistrant)
	recoverInto(t, site, beforeDeletion)
	mustApply(t, site, enableRegistrant)

	wantRegistration(t, recoverInto(t, fork, site), false)
}

func TestLostWithdrawalOfConsentEndsRegistrations(t *testing.T) {
	for name, siteHasUser := range map[string]bool{"earlier user": true, "user who first logged in after the loss": false} {
		t.Run(name, func(t *testing.T) {
			site := finalized(NewView(worldAtProtocol(t, 4), 1))
			mustApply(t, site, consentTo(site, "corp"))
			if siteHasUser {
				addRegistrant(t, site)
				federateRegistrant(site)
			}

			fork := site.Snapshot()
			mustApply(t, fork, command.RenewHistory{History: 77})
			if !siteHasUser {
				addRegistrant(t, fork)
				federateRegistrant(fork)
			}
			mustApply(t, fork, registration()...)
			mustApply(t, site, consentTo(site))

			wantRegistration(t, recoverInto(t, fork, site), false)
		})
	}
}

func TestInterruptedRecoveryOfAWithdrawnConsentEndsRegistrations(t *testing.T) {
	for name, bothChangedTheTenant := range map[string]bool{"taken whole": false, "merged": true} {
		t.Run(name, func(t *testing.T) {
			site := finalized(NewView(worldAtProtocol(t, 4), 1))
			mustApply(t, site, consentTo(site, "corp"))

			fork := site.Snapshot()
			mustApply(t, fork, command.RenewHistory{History: 77})
			addRegistrant(t, fork)
			federateRegistrant(fork)
			mustApply(t, fork, registration()...)
			if bothChangedTheTenant {
				mustApply(t, fork, consentTo(fork, "corp", "other"))
			}
			mustApply(t, site, consentTo(site))

			wantEndDespiteInterruptions(t, fork, site)
		})
	}
}

// Before version 5, the withdrawal leaves no stamp on the tenant either.
func TestInterruptedRecoveryOfAnUnstampedWithdrawalEndsRegistrations(t *testing.T) {
	site := worldAtProtocol(t, 4)
	mustApply(t, site, consentTo(site, "corp"))

	fork := finalized(NewView(site.Snapshot(), 1))
	addRegistrant(t, fork)
	federateRegistrant(fork)
	mustApply(t, fork, registration()...)
	mustApply(t, site, consentTo(site))

	wantEndDespiteInterruptions(t, fork, site)
}

func wantEndDespiteInterruptions(t *testing.T, fork, lost *memdb.MemDB) {
	t.Helper()
	for steps, finished := 0, false; !finished; steps++ {
		survivor := fork.Snapshot()
		finished = recoverFirstSteps(t, survivor, lost, steps)
		wantRegistration(t, recoverInto(t, survivor, lost), false)
	}
}

// recoverFirstSteps interrupts a restore after a number of steps, and reports whether the restore had no more than those.
func recoverFirstSteps(t *testing.T, survivor, lost *memdb.MemDB, steps int) (finished bool) {
	t.Helper()
	interrupted := errors.New("interrupted")
	propose := func(c command.Command) (command.Outcome, error) {
		batch, isBatch := c.(command.RestoreRecords)
		if !isBatch || len(batch.Steps) <= steps {
			return proposeTo(survivor)(c)
		}

		if batch.Steps = batch.Steps[:steps]; steps > 0 {
			mustApply(t, survivor, batch)
		}
		return command.Outcome{}, interrupted
	}

	view := func() *View { return NewView(survivor, 60) }
	err := backupOf(lost).Restore(view, entity.RestoreOptions{At: 5000}, propose)
	if err != nil && !errors.Is(err, interrupted) {
		t.Fatal(err)
	}
	return err == nil
}

// At version 9, the withdrawal leaves no stamp on the user.
func TestLostWithdrawalOfConsentNeedsNoStamp(t *testing.T) {
	for name, formerRole := range map[string]entity.Role{"developer": entity.Developer, "demoted owner": entity.Owner} {
		t.Run(name, func(t *testing.T) {
			site := worldWithConsent(t)
			setRegistrantRole(site, formerRole)
			fork := forkOf(t, site, 77)
			mustApply(t, fork, registration()...)

			setRegistrantRole(site, entity.Developer)
			unstamped := userOf(site.Txn(false), "ten-a", registrant)
			mustApply(t, site, consentTo(site))
			edit(site, func(txn *memdb.Txn) { store(txn, tableUsers, unstamped) })

			wantEndDespiteInterruptions(t, fork, site)
		})
	}
}

func worldWithConsent(t *testing.T) *memdb.MemDB {
	db := worldWithRegistrant(t)
	federateRegistrant(db)
	mustApply(t, db, consentTo(db, "corp"))
	return db
}

func setRegistrantRole(db *memdb.MemDB, role entity.Role) {
	edit(db, func(txn *memdb.Txn) {
		replace(txn, tableUsers, userOf(txn, "ten-a", registrant), func(u *entity.User) { u.Roles = []entity.Role{role} })
	})
}

func forkOf(t *testing.T, site *memdb.MemDB, history uint64) *memdb.MemDB {
	fork := site.Snapshot()
	mustApply(t, fork, command.RenewHistory{History: history})
	return fork
}

func TestRecoveredWithdrawalOfConsentAppliesOnce(t *testing.T) {
	first := worldWithConsent(t)
	second := forkOf(t, first, 77)
	mustApply(t, first, consentTo(first))
	recoverInto(t, second, first)

	mustApply(t, first, consentTo(first, "corp"))
	mustApply(t, first, registration()...)
	wantRegistration(t, recoverInto(t, first, second), true)
}

func TestRecoveredWithdrawalOfConsentHidesNoOtherEndOfAccess(t *testing.T) {
	first := worldWithConsent(t)
	second := forkOf(t, first, 77)
	third := forkOf(t, first, 78)

	// The merge gives the tenant and the user the same stamp.
	mustApply(t, first, consentTo(first))
	mustApply(t, second, consentTo(second, "corp", "other"), endRegistrantSessions)
	recoverInto(t, second, first)

	mustApply(t, third, endRegistrantSessions)
	recoverInto(t, third, second)

	mustApply(t, second, consentTo(second, "corp"))
	mustApply(t, second, registration()...)
	wantRegistration(t, recoverInto(t, second, third), false)
}

func TestLostProviderRemovalEndsRegistrations(t *testing.T) {
	site := worldWithRegistrant(t)
	fork := site.Snapshot()
	mustApply(t, fork, command.RenewHistory{History: 77})
	mustApply(t, fork, registration()...)

	lost := statetest.NewClusterSettings(1, "")
	lost.Settings.Parts = []entity.SettingsPart{{Name: "sign_in.providers"}}
	mustApply(t, site, lost)

	merge := func(in entity.LostSettings) (entity.MergedSettings, error) {
		logsOut := func(u *entity.User) bool { return u.ID == registrant }
		return entity.MergedSettings{Settings: in.Backup, Applied: []string{"removes corp"}, LogsOut: logsOut}, nil
	}
	view := func() *View { return NewView(fork, 60) }
	if err := backupOf(site).Restore(view, entity.RestoreOptions{At: 5000, MergeSettings: merge}, proposeTo(fork)); err != nil {
		t.Fatal(err)
	}
	wantRegistration(t, view(), false)
}

func TestDeliberatelyRevokedFamilyDoesNotEndWithItsUser(t *testing.T) {
	revoke := command.RevokeRefresh{Tenant: "ten-a", Family: "registered"}
	for name, commands := range map[string][]command.Command{
		"revoked first": {revoke, endRegistrantSessions},
		"revoked last":  {endRegistrantSessions, revoke},
	} {
		db := worldWithRegistrant(t)
		mustApply(t, db, registration()...)
		mustApply(t, db, commands...)

		if f := NewView(db, 60).RefreshFamily("registered"); !f.Revoked || f.EndedWithUser {
			t.Errorf("%s: got %+v, want it revoked on purpose", name, f)
		}
	}
}

func TestLostWithdrawalOfARolledBackConsentEndsRegistrations(t *testing.T) {
	for name, editedSince := range map[string]bool{"rolled back": false, "rolled back and edited": true} {
		t.Run(name, func(t *testing.T) {
			site := finalized(NewView(worldAtProtocol(t, 4), 1))
			beforeConsent := backupOf(site.Snapshot())
			mustApply(t, site, consentTo(site, "corp"))

			fork := forkOf(t, site, 77)
			addRegistrant(t, fork)
			federateRegistrant(fork)
			mustApply(t, fork, registration()...)

			view := func() *View { return NewView(fork, 60) }
			if err := beforeConsent.Restore(view, entity.RestoreOptions{At: 4000, RollBack: true}, proposeTo(fork)); err != nil {
				t.Fatal(err)
			}
			wantRegistration(t, view(), true)
			if editedSince {
				mustApply(t, fork, consentTo(fork))
			}

			mustApply(t, site, consentTo(site))
			wantEndDespiteInterruptions(t, fork, site)
		})
	}
}

func TestRecoveryEndsARegistrationThatFollowsItsPlan(t *testing.T) {
	for i, name := range []string{"client key", "refresh token"} {
		t.Run(name, func(t *testing.T) {
			site := worldWithRegistrant(t)
			fork := forkOf(t, site, 77)
			mustApply(t, site, changeOwnPassword)

			recoverDuring(t, fork, site, entity.RestoreOptions{}, func() { mustApply(t, fork, registration()[i]) })
			wantRegistration(t, NewView(fork, 60), false)
		})
	}
}

// recoverDuring runs a function between the first plan of a restore and its steps, and returns the number of batches.
func recoverDuring(t *testing.T, survivor, lost *memdb.MemDB, o entity.RestoreOptions, meanwhile func()) (batches int) {
	t.Helper()
	propose := func(c command.Command) (command.Outcome, error) {
		if _, isPlanned := c.(command.RestoreRecords); isPlanned {
			if batches++; batches == 1 {
				meanwhile()
			}
		}
		return proposeTo(survivor)(c)
	}

	o.At = 5000
	view := func() *View { return NewView(survivor, 60) }
	if err := backupOf(lost).Restore(view, o, propose); err != nil || batches == 0 {
		t.Fatalf("the restore proposed %d batches: %v", batches, err)
	}
	return batches
}

func TestUnrelatedRecoveryKeepsARegistrationThatFollowsItsPlan(t *testing.T) {
	site := worldWithConsent(t)
	mustApply(t, site, disableRegistrant)
	fork := forkOf(t, site, 77)
	mustApply(t, site, consentTo(site, "corp"))
	mustApply(t, fork, consentTo(fork, "corp"), addKey(2))

	batches := recoverDuring(t, fork, site, entity.RestoreOptions{}, func() {
		mustApply(t, fork, enableRegistrant)
		mustApply(t, fork, registration()...)
	})
	if batches != 1 {
		t.Errorf("the restore took %d batches, want 1", batches)
	}
	wantRegistration(t, NewView(fork, 60), true)
}

func TestRecoveryEndsTheRegistrationOfAUserWhoFollowsItsPlan(t *testing.T) {
	removesProvider := func(in entity.LostSettings) (entity.MergedSettings, error) {
		logsOut := func(u *entity.User) bool { return u.ID == registrant }
		return entity.MergedSettings{Settings: in.Backup, Applied: []string{"removes corp"}, LogsOut: logsOut}, nil
	}

	for _, lostChange := range []string{"consent", "provider"} {
		t.Run(lostChange, func(t *testing.T) {
			site := finalized(NewView(worldAtProtocol(t, 4), 1))
			mustApply(t, site, consentTo(site, "corp"))
			fork := forkOf(t, site, 77)

			if lostChange == "consent" {
				mustApply(t, site, consentTo(site))
			} else {
				lost := statetest.NewClusterSettings(1, "")
				lost.Settings.Parts = []entity.SettingsPart{{Name: "sign_in.providers"}}
				mustApply(t, site, lost)
			}

			recoverDuring(t, fork, site, entity.RestoreOptions{MergeSettings: removesProvider}, func() {
				addRegistrant(t, fork)
				federateRegistrant(fork)
				mustApply(t, fork, registration()...)
			})
			wantRegistration(t, NewView(fork, 60), false)
		})
	}
}

func TestWithdrawalOnBothSitesIsNotReportedAsLost(t *testing.T) {
	site := worldWithConsent(t)
	fork := forkOf(t, site, 77)
	mustApply(t, site, consentTo(site))
	mustApply(t, fork, consentTo(fork))

	plan, err := backupOf(site).Plan(NewView(fork, 60), entity.RestoreOptions{At: 5000})
	if err != nil || plan.Skipped.Count != 0 {
		t.Errorf("the plan skips %+v: %v", plan.Skipped, err)
	}
}

func TestLostWithdrawalOfARenewedConsentEndsRegistrations(t *testing.T) {
	site := finalized(NewView(worldAtProtocol(t, 4), 1))
	mustApply(t, site, consentTo(site, "corp"))

	fork := forkOf(t, site, 77)
	addRegistrant(t, fork)
	federateRegistrant(fork)
	mustApply(t, fork, registration()...)

	mustApply(t, site, consentTo(site))
	mustApply(t, site, consentTo(site, "corp"))
	wantEndDespiteInterruptions(t, fork, site)
}
