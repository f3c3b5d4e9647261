package state

import (
	"reflect"
	"strings"
	"testing"

	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
)

func kmipCertificate(n byte) *entity.KMIPCertificate {
	return &entity.KMIPCertificate{DER: statetest.Fill(40, n), NotAfter: int64(n)}
}

func enrollment(change func(*command.EnrollKMIPClient)) command.Command {
	a := statetest.NewApplication("ten-a", "app-array").Application
	a.Certificate, a.KMIPCertificate = statetest.Fill(32, 70), kmipCertificate(1)
	a.SecretGrants = []entity.SecretGrant{{Store: "array", Path: "*", Read: true}}
	c := command.EnrollKMIPClient{
		Application: a, Store: &entity.SecretStore{Tenant: "ten-a", Name: "array", ID: "store-array", KMIP: true},
	}
	change(&c)
	return c
}

var enrollArray = enrollment(func(*command.EnrollKMIPClient) {})

func renewal(key byte) command.RenewKMIPCertificate {
	return command.RenewKMIPCertificate{
		Tenant: "ten-a", Application: "app-array", Key: statetest.Fill(32, key), Certificate: *kmipCertificate(2),
	}
}

// afterVersion4 returns the commands that finalize protocol version 4, followed by the given ones.
func afterVersion4(t *testing.T, commands ...command.Command) (list []command.Command) {
	for _, m := range NewView(world(t), 0).ActiveMembers() {
		list = append(list, command.UpdateMember{ID: m.ID, Address: m.Address, CommandVersion: 4})
	}
	return append(append(list, command.FinalizeVersion{Version: 4}), commands...)
}

func TestKMIPClientRejections(t *testing.T) {
	empty, enrolled := afterVersion4(t), afterVersion4(t, enrollArray)
	assertRejections(t, map[string]rejectionCase{
		"key in use": {enrollment(func(c *command.EnrollKMIPClient) {
			c.Application.Certificate = statetest.Fill(32, 1)
		}), fault.Conflict, "has this certificate's key", empty},
		"store exists":  {enrollArray, fault.Conflict, "already exists", enrolled},
		"missing store": {enrollment(func(c *command.EnrollKMIPClient) { c.Store = nil }), fault.NotFound, "store does not", empty},
		"KV store": {enrollment(func(c *command.EnrollKMIPClient) {
			c.Store, c.Application.SecretGrants[0].Store = nil, statetest.Cellar
		}), fault.Malformed, "KMIP client is not valid", empty},
		"large certificate": {enrollment(func(c *command.EnrollKMIPClient) {
			c.Application.KMIPCertificate.DER = make([]byte, entity.MaxKMIPCertificateBytes+1)
		}), fault.Malformed, "KMIP client is not valid", empty},
		"renewal for a replaced key": {renewal(71), fault.Conflict, "replaced concurrently", enrolled},
	})
	c := statetest.NewApplication("ten-a", "app-array")
	c.Application.Certificate, c.Application.KMIPCertificate = statetest.Fill(32, 70), kmipCertificate(1)
	if out := applyAll(t, worldAtProtocol(t, 3), c)[0]; out.Refused != fault.Malformed {
		t.Errorf("before protocol version 4: %+v", out)
	}
}

func TestRestoreKeepsTheCurrentKMIPCertificate(t *testing.T) {
	rekey := func(c *entity.KMIPCertificate) command.Command {
		return command.SetApplicationKey{
			Tenant: "ten-a", Application: "app-array", KeyID: "kid-2", Certificate: statetest.Fill(32, 71), KMIPCertificate: c,
		}
	}
	remove := command.DeleteApplication{Tenant: "ten-a", Application: "app-array"}
	reuse := enrollment(func(c *command.EnrollKMIPClient) { c.Application.ID, c.Store = "app-next", nil })
	for name, c := range map[string]struct {
		since []command.Command
		want  *entity.KMIPCertificate
	}{
		"renewed": {[]command.Command{renewal(70)}, kmipCertificate(2)}, "new key": {[]command.Command{rekey(kmipCertificate(3))}, kmipCertificate(3)},
		"no certificate": {[]command.Command{rekey(nil)}, nil},
		"deleted at version 4, which keeps no record of the last certificate": {[]command.Command{remove}, nil},
		"key reused": {[]command.Command{remove, reuse}, nil},
	} {
		after, _ := restoredAfter(t, afterVersion4(t, enrollArray), c.since)
		if got := after.Tenant("ten-a").Application("app-array").KMIPCertificate; !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestRestoreReportsThatAnApplicationKeepsItsKey(t *testing.T) {
	rekey := command.SetApplicationKey{
		Tenant: "ten-a", Application: "app-array", KeyID: "kid-2", Certificate: statetest.Fill(32, 71), KMIPCertificate: kmipCertificate(3),
	}
	for _, c := range []struct {
		since       command.Command
		description string // in the backup; the current one is empty
		want        string
	}{
		{rekey, "", ""},
		{renewal(70), "", ""},
		{rekey, "storage", "reverts to the backup where that is stricter"},
	} {
		db, earlier := world(t), world(t)
		mustApply(t, db, afterVersion4(t, enrollArray, c.since)...)
		mustApply(t, earlier, afterVersion4(t, enrollment(func(e *command.EnrollKMIPClient) { e.Application.Description = c.description }))...)
		b := takeBackup(t, earlier)
		mustApply(t, db, command.RecordBackup{Run: entity.BackupRun{ID: "run-2", At: 6, Index: b.Index, Digest: b.Digest}})
		if lost, _ := changedBy(b, NewView(db, 60)); (len(lost) == 0) != (c.want == "") || !strings.Contains(strings.Join(lost, ""), c.want) {
			t.Errorf("%T: got %q, want %q", c.since, lost, c.want)
		}
		now, after := tenantA(db).Application("app-array"), tenantA(restoredDB(t, b, db)).Application("app-array")
		if after.KeyID != now.KeyID || !reflect.DeepEqual(after.KMIPCertificate, now.KMIPCertificate) {
			t.Errorf("%T: the restore replaced the key or certificate: %+v", c.since, after)
		}
	}
}
