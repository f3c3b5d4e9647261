package clients

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// mariaDB is a database server that is set up as the manual describes.
type mariaDB struct {
	t   *testing.T
	dir string
}

func newMariaDB(t *testing.T) mariaDB {
	t.Helper()
	db := mariaDB{t, t.TempDir()}
	shell(t, db.dir, recipe(t, "MariaDB", "sh"))
	check(t, os.Mkdir(filepath.Join(db.dir, "data"), 0o700))
	return db
}

func (db mariaDB) socketFlag() string { return "--socket=" + filepath.Join(db.dir, "socket") }

func (db mariaDB) query(statement string) (string, error) {
	return execute(db.dir, "mariadb", "--no-defaults", db.socketFlag(), "--skip-column-names", "--execute", statement)
}

// start runs the server with the node in VAULT_ADDR. plugin is the activation mode of the key management plugin.
func (db mariaDB) start(plugin string) (stop func()) {
	t, dir, base := db.t, db.dir, filepath.Join(os.Getenv("TEST_SERVERS"), "usr")
	t.Helper()
	write(t, dir, "my.cnf", configuration(t, "MariaDB"))
	return serve(t, dir, func() error { _, err := db.query("select 1"); return err },
		"env", "VAULT_TOKEN="+strings.TrimSpace(read(t, dir, "orders-db.token")), "mariadbd",
		"--defaults-file="+filepath.Join(dir, "my.cnf"), "--datadir="+filepath.Join(dir, "data"), db.socketFlag(),
		"--basedir="+base, "--plugin-dir="+base+"/lib/mysql/plugin", "--user=root", "--skip-networking",
		"--skip-grant-tables", "--innodb-log-file-size=8M", "--innodb-buffer-pool-load-at-startup=0",
		"--hashicorp-key-management="+plugin)
}

// rotateKey writes a new version of the server's key, which consists of one hexadecimal byte, repeated.
func (db mariaDB) rotateKey(hexByte string) {
	db.t.Helper()
	post(db.t, "orders-db/data/1", map[string]any{"data": map[string]string{"data": strings.Repeat(hexByte, 32)}})
}

// TestMariaDB checks that an encrypted table is readable after a key rotation and a restart, and unreadable after the
// database's grant is revoked.
func TestMariaDB(t *testing.T) {
	db := newMariaDB(t)
	stop := db.start("FORCE")
	_, err := db.query("create database shop; create table shop.cards (number text) encrypted=yes; " +
		"insert into shop.cards values ('" + card + "')")
	check(t, err)
	stop()
	if strings.Contains(read(t, db.dir, "data/shop/cards.ibd"), card) {
		t.Error("the table file contains plaintext")
	}

	db.rotateKey("5a")
	stop = db.start("FORCE")
	rows, err := db.query("select number from shop.cards")
	check(t, err)
	equal(t, rows, card+"\n")
	stop()

	shell(t, db.dir, "cryptoserve app revoke-grant orders-db 'orders-db/*' --yes")
	db.start("ON") // with FORCE, the server would not start at all
	if rows, err := db.query("select number from shop.cards"); err == nil {
		t.Errorf("read %q after the grant was revoked", rows)
	}
}
