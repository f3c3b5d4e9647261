package evidence

import (
	"strings"
	"testing"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/crypto/algs"
)

func encrypt(at, n int) event {
	e := use(at, "encrypt").by("app_other")
	e.Fingerprints = audit.Encrypted(fp(n))
	return e
}

func (e event) unnamed() event {
	e.Fingerprints = audit.Fingerprints{}
	return e
}

// The table has the value 1, and the value 2 once with a header and once without.
func TestValuesAreDated(t *testing.T) {
	const (
		old        = "not read, not read, not read"
		first      = "changed, not read, not read"
		unproven   = "unproven, unproven, unproven"
		headerless = "not read, not read, headerless"
	)
	batch := func(action string, items ...audit.Item) event {
		return use(11, action).unnamed().with(func(e *event) { e.Items = items })
	}
	failedItem := audit.Item{Code: "malformed"}
	firstItem := audit.Item{Fingerprints: audit.Encrypted(fp(1))}

	lookalike := fp(1)
	lookalike[7]++
	collision := use(11, "encrypt").with(func(e *event) { e.Fingerprints = audit.Encrypted(lookalike) })
	streamStart := use(11, "encrypt-stream").unnamed().ending(audit.Started, 0)
	elsewhere := func(e event) event { return e.by("app_other").in(hospital, "pay") }

	for name, c := range map[string]struct {
		events, otherNode []event
		rows, summary     string
	}{
		"before":           {events: []event{encrypt(9, 1), encrypt(9, 2).unnamed(), use(9, "rewrap")}, rows: old},
		"during":           {events: []event{encrypt(10, 1)}, rows: first, summary: "1 changed: a value was encrypted"},
		"after":            {otherNode: []event{encrypt(50, 1)}, rows: first},
		"convergent":       {events: []event{encrypt(2, 1), encrypt(30, 1)}, rows: first},
		"read":             {events: []event{encrypt(11, 1), decrypt(12, 1)}, rows: "read 12-12, not read, not read"},
		"clock set back":   {events: []event{encrypt(11, 7), encrypt(2, 1)}, rows: first},
		"clock in doubt":   {events: []event{encrypt(9, 7), encrypt(2, 1)}, rows: first},
		"collision":        {events: []event{collision}, rows: first},
		"batch":            {events: []event{batch("encrypt-batch", failedItem, firstItem)}, rows: first},
		"data key":         {events: []event{use(11, "datakey").by("app_other").of(1)}, rows: first},
		"stream":           {events: []event{streamStart, use(12, "encrypt-stream")}, rows: old},
		"failed":           {events: []event{encrypt(11, 1).unnamed().ending(audit.Denied, 0), batch("rewrap-batch", failedItem)}, rows: old},
		"only rewrapped":   {events: []event{encrypt(2, 7), rewrap(11, 7, 1)}, rows: old},
		"chain":            {events: []event{rewrap(14, 8, 1)}, otherNode: []event{encrypt(11, 7), rewrap(12, 7, 8)}, rows: first},
		"chain, backward":  {events: []event{rewrap(2, 1, 7), encrypt(11, 7)}, rows: first},
		"unnamed":          {events: []event{encrypt(30, 1).unnamed()}, rows: unproven, summary: "crypto.encrypt by app_other at"},
		"unnamed item":     {events: []event{batch("encrypt-batch", audit.Item{})}, rows: unproven, summary: "has no fingerprint"},
		"unnamed stream":   {events: []event{streamStart, use(12, "encrypt-stream").unnamed()}, rows: unproven},
		"unnamed rewrap":   {otherNode: []event{use(30, "rewrap")}, rows: unproven, summary: "has no fingerprint"},
		"message key":      {events: []event{use(2, "message-key").by("app_other")}, rows: unproven, summary: "another subject"},
		"future action":    {events: []event{use(30, "unheard-of").by("app_other")}, rows: unproven, summary: "crypto.unheard-of"},
		"other context":    {events: []event{elsewhere(encrypt(11, 2))}, rows: "not read, changed, changed"},
		"foreign rewrap":   {events: []event{elsewhere(rewrap(11, 7, 2))}, rows: "not read, changed, changed"},
		"foreign, unnamed": {events: []event{elsewhere(encrypt(11, 2).unnamed())}, rows: headerless},
		"foreign key":      {events: []event{elsewhere(use(2, "message-key"))}, rows: headerless},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newRecordingSite(t, "node-1", "node-2")
			a.log("node-1", use(0, "encrypt"))
			a.log("node-1", c.events...)
			a.log("node-2", c.otherNode...)

			dir := a.exportAs(hospital, Export{})
			table := tableOf("a", value(1), "b", value(2), "c", "vault:v1:"+bare(2))
			expectRows(t, dir, a.query(), table, c.rows, c.summary)
		})
	}
}

func TestUnmatchedReadsLeaveAWeakerVerdict(t *testing.T) {
	t.Parallel()
	a := newIncident(t, decrypt(11, 7), encrypt(12, 2))
	dir := a.exportAs(hospital, Export{})
	table := tableOf("untouched", value(1), "saved", value(2), "erased", value(3), "erased", "")

	const rows = "present values not read, changed, null"
	expectRows(t, dir, a.query(), table, rows, "0 read, 0 not read, 2 unknown, 1 present values not read\n")
	expectRows(t, dir, a.query(), table, rows, "may be of an earlier dump")
}

func TestErasedConvergentValueIsNotCleared(t *testing.T) {
	t.Parallel()
	a := newIncident(t, decrypt(11, 1))
	dir := a.exportAs(hospital, Export{})
	table := tableOf("twin", "vault:v1:"+bare(1), "erased", "", "erased", "vault:v1:"+bare(2))

	expectRows(t, dir, a.query(), table, "read 11-11, null", "could be convergent")
}

// Anyone who has a public key can encrypt without a record.
func TestValuesForAPublicKeyAreNotOld(t *testing.T) {
	const (
		hybrid     = "P256MLKEM768+AES-256-GCM"
		headerless = "public-key, public-key, not read, public-key"
	)
	hybridValue := strings.Replace(framed("pii", `key_1`+strings.Repeat("_", len(hybrid)+9), 4),
		strings.Repeat("_", len(hybrid)+9), `","alg":"`+hybrid, 1)

	for _, c := range []struct{ action, algorithm, rows string }{
		{"key-decrypt", "ML-KEM-768", headerless},
		{"decrypt-batch", string(algs.RSAOAEP2048), headerless},
		{"sign", string(algs.RSAPSS2048), headerless}, // an RSA transit key also decrypts
		{"decrypt", hybrid, "public-key, public-key, public-key, public-key"},
		{"decrypt", "AES-256-GCM", "not read, not read, not read, public-key"},
	} {
		t.Run(c.action+" "+c.algorithm, func(t *testing.T) {
			t.Parallel()
			readKey := use(3, "").with(func(e *event) { e.Action = string(rbac.ReadTransitKey) })
			a := newIncident(t, use(1, "key-encrypt"), use(2, c.action).of(7).with(func(e *event) { e.Algorithm = c.algorithm }), readKey)
			table := tableOf("a", bare(1), "b", "vault:v1:"+bare(2), "c", value(3), "d", hybridValue)

			expectRows(t, a.exportAs(hospital, Export{}), a.query(), table, c.rows, "anyone can encrypt")
		})
	}
}

func TestHybridValuesAreOldUnlessSomebodyObtainedThePublicKey(t *testing.T) {
	for action, rows := range map[rbac.Action]string{
		rbac.ReadTransitKey:      "public-key, public-key",
		rbac.CreateTransitKey:    "public-key, public-key",
		rbac.RotateTransitKey:    "public-key, public-key",
		rbac.ConfigureTransitKey: "public-key, public-key",
		rbac.TrimTransitKey:      "public-key, public-key",
		rbac.Encrypt:             "not read, not read",
	} {
		t.Run(string(action), func(t *testing.T) {
			t.Parallel()
			hybrid := use(1, "encrypt").with(func(e *event) { e.Algorithm = "P256MLKEM768+AES-256-GCM" })
			byAnother := use(2, "").with(func(e *event) { e.Action, e.Subject = string(action), "app_other" })
			a := newIncident(t, hybrid, byAnother)

			expectRows(t, a.exportAs(hospital, Export{}), a.query(), twoRows(), rows, "")
		})
	}
}

func TestDumpFromBeforeThePeriodsEnd(t *testing.T) {
	t.Parallel()
	a := newIncident(t, encrypt(14, 7), decrypt(15, 7))
	dir := a.exportAs(hospital, Export{})

	q := a.query()
	q.TableChanged, q.TableDumped = time.Time{}, minute(5)
	expectRows(t, dir, q, twoRows(), "unproven, unproven", "dump the table again")

	// The table stopped changing early, but was dumped afterward.
	q.TableChanged, q.TableDumped = minute(14), minute(25)
	expectRows(t, dir, q, twoRows(), "present values not read, present values not read", "")

	reads, err := FindReads(dir, q, twoRows())
	check(t, err)
	for _, want := range []string{"changes after the dump", "clock", "padded", "is weaker than"} {
		if limits := strings.Join(reads.Summary.Limits, "\n"); !strings.Contains(limits, want) {
			t.Errorf("the limits lack %q:\n%s", want, limits)
		}
	}
}

func TestEveryLogMustReachTheLastChange(t *testing.T) {
	t.Parallel()
	a := newRecordingSite(t, "node-1", "node-2")
	a.nodes["node-2"].replaceLog(t, audit.Config{Durability: audit.Relaxed, Tallies: true})
	a.log("node-1", decrypt(11, 1))
	a.log("node-2", encrypt(40, 7))

	expect := func(dir string, changed, dumped time.Time, status, summary string) {
		t.Helper()
		q := a.query()
		q.TableChanged, q.TableDumped = changed, dumped
		expectRows(t, dir, q, twoRows(), "read 11-11, "+status, summary)
	}
	var unset time.Time

	short := a.exportAs(hospital, Export{To: minute(25)})
	expect(short, minute(25), minute(26), "not read", "")
	expect(short, unset, minute(25), "not read", "")
	expect(short, unset, minute(25).Add(time.Millisecond), "unproven", "dump the table first")
	expect(short, unset, unset, "unproven", "--last-change")

	whole := a.exportAs(hospital, Export{})
	expect(whole, minute(35), unset, "not read", "")
	expect(whole, minute(45), unset, "unproven", "node-2 used relaxed audit")

	a = newRecordingSite(t, "node-1", "node-3")
	a.log("node-1", decrypt(11, 1))
	a.log("node-3", encrypt(30, 8))
	a.nodes["node-3"].note = "the node was removed"
	removed := a.exportAs(hospital, Export{})
	expect(removed, minute(25), unset, "not read", "")
	expect(removed, minute(35), unset, "unproven", "node-3: the node was removed")
}

func TestShortPaddingHidesNoReadOrChange(t *testing.T) {
	site := newIncident(t, decrypt(11, 1), encrypt(12, 2))
	dir := site.exportAs(hospital, Export{})

	for _, padding := range []string{"\x00", "\x00\x00\x00", " ", "  "} {
		table := tableOf("a", value(1)+padding, "b", value(2)+padding, "c", value(3)+padding)
		expectRows(t, dir, site.query(), table, "read 11-11, changed, not read", "")
		if table.Values() != 3 {
			t.Errorf("with the padding %q, the table has %d values, want 3", padding, table.Values())
		}
	}
}
