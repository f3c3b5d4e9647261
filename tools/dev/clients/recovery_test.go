package clients

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRecoveryKeepsEveryRow restores in place, rebuilds the site and promotes a standby. MariaDB keeps its keys in KV, and
// its rows are looked up by transit HMAC. Every row must be found after each recovery.
func TestRecoveryKeepsEveryRow(t *testing.T) {
	first := newFirstSite(t)
	s := &shop{mariaDB: newMariaDB(t)}
	s.addTable()
	older := createBackup(t)
	s.addTable()
	restore(t, older, "--force")
	first.stop() // a node may cache the active key version
	first.serve()
	s.findEveryRow("an in-place restore")

	// The site is rebuilt from the older backup, and rotates MariaDB's key before the newer backup turns up.
	s.addTable()
	newer := createBackup(t)
	first.stop()
	rebuilt := first.copyHSM("rebuilt")
	shell(t, rebuilt.dir, "cryptoserved restore --config config.yaml "+older)
	rebuilt.serve()
	s.rotateKey("ff")
	restore(t, newer, "--force --new-cluster")
	s.findEveryRow("a site restore")

	standby := rebuilt.copyHSM("standby")
	standby.joinAsStandby()
	s.addTable()
	standby.awaitReplication()
	rebuilt.stop()
	standby.stop()
	shell(t, standby.dir, "cryptoserved cluster promote --config config.yaml --primary-is-fenced --credential "+
		filepath.Join(rebuilt.dir, "force-new.credential"))
	standby.serve()
	s.findEveryRow("a promotion")
	s.addTable()
	s.findEveryRow("a key rotation on the promoted standby")
}

// shop is an application whose tables hold transit ciphertexts, indexed by the transit HMAC of the plaintext.
type shop struct {
	mariaDB
	tables int
}

const rowsPerTable = 25

// transitItem is an element of a batch request or response.
type transitItem struct {
	Input      []byte `json:"input,omitempty"`
	Plaintext  []byte `json:"plaintext,omitempty"`
	Ciphertext string `json:"ciphertext,omitempty"`
	HMAC       string `json:"hmac,omitempty"`
}

// transit sends one item for each row of a table. It names no key version, like most applications.
func (s *shop) transit(operation string, item func(row int) transitItem) []transitItem {
	s.t.Helper()
	var batch []transitItem
	for row := range rowsPerTable {
		batch = append(batch, item(row))
	}
	var response struct {
		Data struct {
			Results []transitItem `json:"batch_results"`
		} `json:"data"`
	}
	body := post(s.t, "transit/"+operation+"/shop-customers", map[string]any{"batch_input": batch})
	check(s.t, json.Unmarshal([]byte(body), &response))
	return response.Data.Results
}

func email(table, row int) []byte { return fmt.Appendf(nil, "customer-%d-%d@example.org", table, row) }

// indexAndEncrypt returns the HMACs and ciphertexts of a table's rows. Encrypting first triggers a pending rotation.
func (s *shop) indexAndEncrypt(table int) (macs, ciphertexts []transitItem) {
	s.t.Helper()
	ciphertexts = s.transit("encrypt", func(row int) transitItem { return transitItem{Plaintext: email(table, row)} })
	return s.transit("hmac", func(row int) transitItem { return transitItem{Input: email(table, row)} }), ciphertexts
}

// addTable fills a new table, which MariaDB encrypts with a new version of its key.
func (s *shop) addTable() {
	s.t.Helper()
	table := s.tables
	s.tables++
	s.rotateKey(fmt.Sprintf("%02x", s.tables))
	defer s.start("FORCE")()
	macs, ciphertexts := s.indexAndEncrypt(table)
	sql := fmt.Sprintf("create database if not exists shop; "+
		"create table shop.customers%d (lookup varbinary(100) primary key, email text) encrypted=yes;", table)
	for row := range rowsPerTable {
		sql += fmt.Sprintf("insert into shop.customers%d values ('%s', '%s');", table, macs[row].HMAC, ciphertexts[row].Ciphertext)
	}
	_, err := s.query(sql)
	check(s.t, err)
}

// findEveryRow starts MariaDB with an empty key cache, and looks up and decrypts all rows.
func (s *shop) findEveryRow(after string) {
	s.t.Helper()
	defer s.start("FORCE")()
	for table := range s.tables {
		macs, _ := s.indexAndEncrypt(table)
		var sql string
		for _, mac := range macs {
			sql += fmt.Sprintf("select email from shop.customers%d where lookup = '%s';", table, mac.HMAC)
		}
		out, err := s.query(sql)
		found := strings.Fields(out)
		if err != nil || len(found) != rowsPerTable {
			s.t.Fatalf("after %s, found %d of %d rows in table %d: %v", after, len(found), rowsPerTable, table, err)
		}
		for row, item := range s.transit("decrypt", func(row int) transitItem { return transitItem{Ciphertext: found[row]} }) {
			equal(s.t, item.Plaintext, string(email(table, row)))
		}
	}
	s.t.Logf("found all %d rows after %s", s.tables*rowsPerTable, after)
}

func createBackup(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(shell(t, "", "cryptoserve backup create --output json | jq -er .backup"))
}

func restore(t *testing.T, backup, flags string) {
	t.Helper()
	shell(t, "", fmt.Sprintf("cryptoserve backup restore %[1]s --confirm %[1]s --reason test %[2]s", backup, flags))
}

// site is a single node. All sites of a test share a parent directory and a backup target.
type site struct {
	t                    *testing.T
	name, dir, api, peer string
	stop                 func()
}

const firstSiteName = "first"

func newSite(t *testing.T, parent, name string) *site {
	t.Helper()
	addresses := twoFreeAddresses(t)
	return &site{t: t, name: name, dir: filepath.Join(parent, name), api: addresses[0], peer: addresses[1]}
}

// newFirstSite starts a development node with the manual's application, and directs the test's clients to it.
func newFirstSite(t *testing.T) *site {
	t.Helper()
	parent := t.TempDir()
	s := newSite(t, parent, firstSiteName)
	t.Setenv("CRYPTOSERVE_HOME", filepath.Join(parent, "home"))
	t.Setenv("CRYPTOSERVE_TOKEN_FILE", "")
	t.Setenv("CRYPTOSERVE_CA", filepath.Join(s.dir, "ca.pem"))
	t.Setenv("VAULT_CACERT", filepath.Join(s.dir, "ca.pem"))
	write(t, parent, "first.yaml", fmt.Sprintf("{version: 1, backup: {targets: [{name: share, directory: %s}]}}", t.TempDir()))
	s.start("dev", "--vault", "--dir", s.dir, "--config", "first.yaml", "--name", s.name, "--listen", s.api, "--cluster", s.peer)
	shell(t, parent, recipe(t, "Set up", "sh"))
	t.Setenv("VAULT_TOKEN", strings.TrimSpace(read(t, parent, "shop.token")))
	return s
}

// start runs the daemon, directs the test's clients to it, and logs the owner in.
func (s *site) start(args ...string) {
	s.t.Helper()
	s.t.Setenv("CRYPTOSERVE_SERVER", "https://"+s.api)
	s.t.Setenv("VAULT_ADDR", "https://"+s.api)
	parent := filepath.Dir(s.dir)
	s.stop = serve(s.t, parent, func() error {
		_, err := execute(parent, "bash", "-ec", `curl --silent --fail --cacert "$VAULT_CACERT" "$VAULT_ADDR/health/ready"
			cryptoserve login --user owner --password-stdin < `+firstSiteName+"/owner.password")
		return err
	}, "cryptoserved", args...)
}

func (s *site) serve() {
	s.t.Helper()
	s.start("serve", "--config", filepath.Join(s.dir, "config.yaml"))
}

// copyHSM prepares a host with a copy of the site's HSM and configuration.
func (s *site) copyHSM(name string) *site {
	s.t.Helper()
	next := newSite(s.t, filepath.Dir(s.dir), name)
	check(s.t, os.Mkdir(next.dir, 0o700))
	shell(s.t, s.dir, "cp -a token token.*pin "+next.dir)
	write(s.t, next.dir, "config.yaml", strings.NewReplacer(s.dir, next.dir, s.api, next.api, s.peer, next.peer,
		"name: "+s.name, "name: "+name).Replace(read(s.t, s.dir, "config.yaml")))
	return next
}

// joinAsStandby joins the site that the clients use, and starts replicating.
func (s *site) joinAsStandby() {
	s.t.Helper()
	shell(s.t, s.dir, `code=$(cryptoserve cluster invite --output json | jq -er .code)
		cryptoserved join --config config.yaml --standby --method preloaded "$code" > join.out &
		trap 'kill $! 2> /dev/null || true' EXIT
		until grep -qs '^fingerprint ' join.out; do kill -0 $!; sleep 0.1; done
		cryptoserve cluster approve "$(sed -n 's/^join //p' join.out)" "$(sed -n 's/^fingerprint //p' join.out)"
		wait $!`)
	s.stop = serve(s.t, s.dir, func() error { return nil }, "cryptoserved", "serve", "--config", "config.yaml")
}

// awaitReplication waits until the standby has applied every write that was acknowledged before the call.
func (s *site) awaitReplication() {
	s.t.Helper()
	shell(s.t, s.dir, `status() { cryptoserve cluster status --output json | jq -e "$1"; }
		committed=$(status '.members[] | select(.now.leader) | .now.applied')
		until status "any(.members[]; .standby and .now.healthy and .now.applied >= $committed)" > /dev/null; do sleep 0.2; done`)
}
