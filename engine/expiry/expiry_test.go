package expiry

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"cryptoserve/cluster/state"
	"cryptoserve/cluster/state/memdb"
	"cryptoserve/cluster/state/statetest"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

const today = 20_000 * day

// on returns the time that is some days from today.
func on(days int64) int64 { return today + days*day }

type view struct{ *state.View }

func (v view) Tenant(id string) usecase.TenantView { return v.View.Tenant(id) }

// world has the tenant acme, whose records a test may change until it scans them, and the empty tenant other.
type world struct {
	t          *testing.T
	txn        *memdb.Txn
	serial     int
	tenant     *entity.Tenant
	app        *entity.Application
	user       *entity.User
	version    *keys.Version
	configured []Configured
	records    map[string]any // one for each table
}

func scanWorld(t *testing.T, arrange func(*world)) *List {
	db := state.New()
	key := statetest.NewKey("acme", "web", "www", statetest.KeyID("web", 2))
	key.Version.Public, key.Version.State = []byte("www"), keys.Active
	w := &world{
		t: t, txn: db.Txn(true), version: &key.Version, records: map[string]any{},
		tenant: &entity.Tenant{ID: "acme", Name: "acme", Status: entity.Enabled},
		app:    &entity.Application{ID: "app_1", Tenant: "acme", Name: "shop", Status: entity.Enabled},
		user:   &entity.User{ID: "user_1", Tenant: "acme", Name: "deploy", Status: entity.Enabled},
	}
	arrange(w)

	w.add("tenants", w.tenant)
	w.add("tenants", &entity.Tenant{ID: "other", Name: "other", Status: entity.Enabled})
	w.add("applications", w.app)
	w.add("users", w.user)
	w.add("contexts", new(statetest.NewContext("acme", "web", statetest.KeyID("web", 1)).Context))
	w.add("objects", &key.NamedKey)
	w.add("versions", w.version)
	w.txn.Commit()

	v := view{state.NewView(db, 0)}
	list := Scan(v, w.configured, today)
	w.checkTimeOutdates(list, v)
	w.checkEditsOutdate(list, db)
	return list
}

// checkTimeOutdates verifies that a list is current only while a new scan finds the same items.
func (w *world) checkTimeOutdates(list *List, v view) {
	if list.Current(v, w.configured, today-1) {
		w.t.Error("the list is current, want a scan after the clock went back")
	}

	for days := range int64(125) {
		fresh := Scan(v, w.configured, on(days))
		if !list.Current(v, w.configured, on(days)) {
			list = fresh
		}

		same := reflect.DeepEqual(list.tenants, fresh.tenants) && reflect.DeepEqual(list.settings, fresh.settings)
		if !same {
			w.t.Fatalf("day %d: kept %+v, want %+v", days, list, fresh)
		}
	}
}

// checkEditsOutdate verifies that a list is current until a setting or any table of the world changes.
func (w *world) checkEditsOutdate(list *List, db *memdb.MemDB) {
	unchanged := view{state.NewView(db, 1)}
	if !list.Current(unchanged, w.configured, today) {
		w.t.Error("the list is outdated, want no scan of the same records")
	}
	if list.Current(unchanged, []Configured{{Setting: "new.ca"}}, today) {
		w.t.Error("the list is current, want a scan after a setting changed")
	}

	for table, record := range w.records {
		edited := db.Snapshot()
		txn := edited.Txn(true)
		if err := txn.Insert(table, record); err != nil {
			w.t.Fatal(err)
		}
		txn.Commit()

		if list.Current(view{state.NewView(edited, 1)}, w.configured, today) {
			w.t.Errorf("the list is current, want a scan after a write to %s", table)
		}
	}
}

func (w *world) add(table string, record any) {
	w.records[table] = record
	if err := w.txn.Insert(table, record); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) newID() (string, [32]byte) {
	w.serial++
	id := fmt.Sprint("id", w.serial)
	return id, sha256.Sum256([]byte(id))
}

func (w *world) token(from, until int64) *entity.OpaqueToken {
	t := &entity.OpaqueToken{
		Tenant: "acme", Application: w.app.ID, Kind: entity.TokenIssued, CreatedAt: on(from), ExpiresAt: on(until), NotAfter: on(until),
	}
	t.ID, t.Hash = w.newID()
	w.add("tokens", t)
	return t
}

func (w *world) renewable(renewed, ttl, limit int64) {
	t := w.token(-100, renewed+ttl)
	t.RenewedAt, t.TTL, t.NotAfter = on(renewed), ttl*day, on(limit)
}

func (w *world) session(issuer string) {
	_, hash := w.newID()
	w.add("sessions", &entity.Session{Hash: hash, Tenant: "acme", User: w.user.ID, IssuedBy: issuer, CreatedAt: on(-89), ExpiresAt: on(1)})
}

func (w *world) refresh() *entity.RefreshFamily {
	f := &entity.RefreshFamily{ID: "f", Tenant: "acme", Application: w.app.ID, ExpiresAt: on(29), PreviousExpiresAt: on(2)}
	w.add("refresh", f)
	return f
}

func (w *world) der(from, until int64) []byte {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	c := &x509.Certificate{Subject: pkix.Name{CommonName: "site"}, NotBefore: time.UnixMilli(on(from)), NotAfter: time.UnixMilli(on(until))}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		w.t.Fatal(err)
	}
	return der
}

func (w *world) certificate(key string, from, until int64) {
	id, _ := w.newID()
	w.add("certificates", &keys.Certificate{
		ID: id, Tenant: "acme", Context: "web", DER: w.der(from, until), KeySum: keys.Sum([]byte(key)), SubjectSum: "site",
	})
}

func (w *world) setting(name string, from, until int64) {
	c := Configured{Setting: name, NotBefore: time.UnixMilli(on(from)), NotAfter: time.UnixMilli(on(until))}
	w.configured = append(w.configured, c)
}

func TestWhatIsListed(t *testing.T) {
	for _, c := range []struct {
		name, want string // the state and the days left of each item
		counted    int
		arrange    func(*world)
	}{
		{"before the notice", "", 0, func(w *world) { w.token(-59, 31) }},
		{"start of the notice", "due 30", 1, func(w *world) { w.token(-60, 30) }},
		{"long-lived", "due 90", 1, func(w *world) { w.token(-640, 90) }},
		{"six days", "", 0, func(w *world) { w.token(-5, 1) }},
		{"seven days", "due 1", 1, func(w *world) { w.token(-6, 1) }},
		{"just issued", "upcoming 7", 0, func(w *world) { w.token(0, 7) }},
		{"secret ID", "due 1", 1, func(w *world) { w.token(-89, 1).Kind = entity.TokenSecretID }},
		{"renewed", "", 0, func(w *world) { w.renewable(-10, 20, 900) }},
		{"no longer renewed", "due 5", 1, func(w *world) { w.renewable(-15, 20, 900) }},
		{"renewed near its limit", "due 9", 1, func(w *world) { w.renewable(0, 1, 9) }},
		{"short TTL lapsed", "", 0, func(w *world) { w.renewable(-1, 1, 9) }},
		{"service credential", "due 1", 1, func(w *world) { w.session("user_2") }},
		{"session", "", 0, func(w *world) { w.session("") }},
		{"refresh token", "", 0, func(w *world) { w.refresh() }},
		{"unsaved refresh token", "due 2", 1, func(w *world) { w.refresh().Unsaved = true }},
		{"certificate", "due 1", 1, func(w *world) { w.certificate("www", -89, 1) }},
		{"expired issuer", "expired -30", 1, func(w *world) { w.certificate("ca", -900, -30) }},
		{"obsolete issuer", "", 0, func(w *world) { w.certificate("ca", -900, -31) }},
		{"child token", "due 2", 1, func(w *world) {
			parent, child := w.token(-40, 900), w.token(-30, 2)
			child.Kind, child.Parent = entity.TokenChild, parent.ID
			child.Child = &entity.ChildToken{Ancestors: parent.Lineage()}
		}},
		{"KMIP client", "due 3", 0, func(w *world) {
			w.app.Certificate = make([]byte, sha256.Size)
			w.app.KMIPCertificate = &entity.KMIPCertificate{DER: w.der(-700, 3), NotAfter: on(3)}
		}},
		{"replaced", "", 0, func(w *world) {
			w.token(-89, 1)
			w.token(0, 90)
		}},
		{"newer token with another name", "due 1", 1, func(w *world) {
			w.token(-89, 1)
			w.token(0, 90).Name = "other"
		}},
		{"older token lasts longer", "due 1", 1, func(w *world) {
			w.token(-89, 1)
			w.token(-100, 900)
		}},
		{"issued together", "due 1, due 2", 2, func(w *world) {
			w.token(-89, 1)
			w.token(-88, 2)
		}},
		{"successor is due in turn", "due 2", 1, func(w *world) {
			w.token(-15, -5)
			w.token(-8, 2)
		}},
		{"disabled application", "", 0, func(w *world) {
			w.token(-89, 1)
			w.app.Status = entity.Disabled
		}},
		{"disabled user", "", 0, func(w *world) {
			w.session("user_2")
			w.user.Status = entity.Disabled
		}},
		{"disabled tenant", "", 0, func(w *world) {
			w.token(-89, 1)
			w.tenant.Status = entity.Disabled
		}},
		{"renewed certificate", "", 0, func(w *world) {
			w.certificate("www", -89, 1)
			w.certificate("www", 0, 90)
		}},
		{"successor is not valid yet", "due 1", 1, func(w *world) {
			w.certificate("www", -89, 1)
			w.certificate("www", 5, 90)
		}},
		{"same subject for another key", "due 1", 1, func(w *world) {
			w.certificate("www", -89, 1)
			w.certificate("ca", 0, 90)
		}},
		{"destroyed key", "", 0, func(w *world) {
			w.certificate("www", -89, 1)
			w.version.State = keys.Destroyed
		}},
		{"renewed in one of two settings", "due 2", 1, func(w *world) {
			w.setting("a.ca", -900, 1)
			w.setting("a.ca", -900, 900)
			w.setting("b.ca", -900, 2)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			list := scanWorld(t, c.arrange)
			items, _ := list.For(&entity.User{Tenant: "acme", Roles: []entity.Role{entity.Admin, entity.Operator}})
			var states []string
			for _, item := range items {
				states = append(states, fmt.Sprintf("%s %d", item.State, (item.ExpiresAt-today)/day))
			}

			counted := list.Counts[Credential] + list.Counts[StoredCertificate] + list.Counts[Setting]
			if got := strings.Join(states, ", "); got != c.want || counted != c.counted {
				t.Errorf("got %q with %d counted, want %q with %d", got, counted, c.want, c.counted)
			}
		})
	}
}

func TestWhoSeesWhichNames(t *testing.T) {
	list := scanWorld(t, func(w *world) {
		w.token(-89, 1)
		w.session("user_2")
		w.certificate("www", -89, 1)
		w.setting("sink.ca", -89, 1)
	})

	for _, c := range []struct {
		tenant string
		role   entity.Role
		want   string
	}{
		{"acme", entity.Admin, "shop deploy www"},
		{"acme", entity.Owner, "shop deploy www"},
		{"acme", entity.Developer, ""},
		{"acme", entity.Operator, "sink.ca acme"},
		{"other", entity.Owner, ""},
		{"other", entity.Auditor, "sink.ca acme"},
	} {
		items, _ := list.For(&entity.User{Tenant: c.tenant, Roles: []entity.Role{c.role}})
		for _, name := range []string{"shop", "deploy", "www", "sink.ca", "acme"} {
			if want := strings.Contains(c.want, name); strings.Contains(fmt.Sprint(items), name) != want {
				t.Errorf("%s of %s: got %v, want %s visible = %t", c.role, c.tenant, items, name, want)
			}
		}
	}
}
