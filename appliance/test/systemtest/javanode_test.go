//go:build clients && !race

package systemtest

import (
	"database/sql"
	"os"
	"path/filepath"
	"testing"

	"cryptoserve/api/client"
	"cryptoserve/api/sdk"
	"cryptoserve/api/sdk/sqlcolumn"
)

// javaThreads shares the page's client among as many threads as Tomcat's pool has. It fails if any request does.
const javaThreads = `
import java.util.*;
import java.util.concurrent.*;

public class Threads {
  public static void main(String[] args) throws Exception {
    var billing = new Billing();
    var plaintext = Billing.field("plaintext", new byte[1024]);
    Callable<byte[]> encrypt = () -> billing.call("encrypt", "ciphertext", Billing.CONTEXT, plaintext);
    encrypt.call(); // opens the connection that the threads share
    var pool = Executors.newFixedThreadPool(200);
    try {
      for (var result : pool.invokeAll(Collections.nCopies(4000, encrypt))) result.get();
    } finally {
      pool.shutdown();
    }
  }
}`

// fillUsersTable takes the encrypted value and the index of each row as its arguments.
const fillUsersTable = `
const db = new (require("node:sqlite").DatabaseSync)("users.db");
db.exec("CREATE TABLE users (id INTEGER PRIMARY KEY, email TEXT, email_index TEXT)");
const insert = db.prepare("INSERT INTO users (email, email_index) VALUES (?, ?)");
for (const cells = process.argv.slice(1); cells.length > 0; ) insert.run(...cells.splice(0, 2));`

// TestJavaAndNode runs the code of the manual's page.
func TestJavaAndNode(t *testing.T) {
	t.Parallel()
	const (
		page       = "develop/java-node.md"
		card       = "4111111111111111\n"
		nodeJS     = "NODE_EXTRA_CA_CERTS=$CRYPTOSERVE_CA node "
		searchJS   = nodeJS + "users.mjs users.db "
		searchJava = "LC_ALL=C.UTF-8 java -cp out:/usr/share/java/sqlite-jdbc.jar Users jdbc:sqlite:users.db "
		rejects    = " 2>&1 | grep -o 'is not encrypted$'"
	)
	node := kmipNode{daemon: dev(t, filepath.Join(t.TempDir(), "node"))}
	host := newKMIPHost(t, node.file("owner.token"))
	host.run(node, "bash", "-euc", recipe(t, page, "sh"))

	java, js := recipeBlocks(t, page, "java"), recipeBlocks(t, page, "js")
	for name, code := range map[string]string{
		"Billing.java": java[0], "Users.java": java[1], "Threads.java": javaThreads,
		"billing.mjs": js[0], "users.mjs": js[1],
	} {
		noError(t, os.WriteFile(filepath.Join(host.dir, name), []byte(code), 0o600))
	}
	host.run(node, "javac", "-d", "out", "Billing.java", "Users.java", "Threads.java")

	cells := sharedColumn(t, node, host, "alice@example.com", "zoë@example.com", "forged@example.com")
	cells[4] = "forged@example.com" // the third row holds plaintext
	host.run(node, "node", append([]string{"--eval", fillUsersTable}, cells...)...)
	host.run(node, cliPath(t), "key", "rotate", "email-index")

	for command, want := range map[string]string{
		"java Billing.java":    card,
		nodeJS + "billing.mjs": card,
		"java -cp out Threads": "",

		searchJava + "zoë@example.com": "2 zoë@example.com\n",
		searchJS + "zoë@example.com":   "2 zoë@example.com\n",

		searchJava + "forged@example.com" + rejects: "is not encrypted\n",
		searchJS + "forged@example.com" + rejects:   "is not encrypted\n",
	} {
		if got := host.run(node, "bash", "-euc", command); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

// sharedColumn returns the value and the index that the Go SDK stores in users.email for each address.
func sharedColumn(t *testing.T, node kmipNode, host *kmipHost, emails ...string) (cells []string) {
	t.Helper()
	app, err := sdk.Open(t.Context(), sdk.Config{
		TokenFile: filepath.Join(host.dir, "billing.token"),
		Client:    client.Config{Server: node.url, CA: []byte(node.file("ca.pem"))},
	})
	noError(t, err)
	defer app.Client().CloseIdleConnections()

	column, err := sqlcolumn.New(app, sqlcolumn.Config{
		Context: "user-pii", Table: "users", Name: "email", Bind: true, IndexKey: "email-index",
	})
	noError(t, err)

	for _, email := range emails {
		plaintext := []sql.NullString{{String: email, Valid: true}}
		value, err := column.EncryptAll(t.Context(), plaintext)
		noError(t, err)
		index, err := column.IndexAll(t.Context(), plaintext)
		noError(t, err)

		cells = append(cells, value[0].String, index[0].String)
	}
	return cells
}
