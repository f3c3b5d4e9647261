//go:build clients && !race

package systemtest

import (
	"os"
	"path/filepath"
	"testing"
)

// javaThreads shares the page's client among as many threads as Tomcat's pool has. It fails if any request does.
const javaThreads = `
import java.util.*;
import java.util.concurrent.*;

public class Threads {
  public static void main(String[] args) throws Exception {
    var billing = new Billing();
    Callable<byte[]> encrypt = () -> billing.call("encrypt", "plaintext", new byte[1024], "ciphertext");
    encrypt.call(); // opens the connection that the threads share
    var pool = Executors.newFixedThreadPool(200);
    try {
      for (var result : pool.invokeAll(Collections.nCopies(4000, encrypt))) result.get();
    } finally {
      pool.shutdown();
    }
  }
}`

// TestJavaAndNode runs the code of the manual's page.
func TestJavaAndNode(t *testing.T) {
	t.Parallel()
	const page, card = "develop/java-node.md", "4111111111111111\n"
	node := kmipNode{daemon: dev(t, filepath.Join(t.TempDir(), "node"))}
	host := newKMIPHost(t, node.file("owner.token"))
	host.run(node, "bash", "-euc", recipe(t, page, "sh"))
	for name, code := range map[string]string{
		"Billing.java": recipe(t, page, "java"), "billing.mjs": recipe(t, page, "js"), "Threads.java": javaThreads,
	} {
		noError(t, os.WriteFile(filepath.Join(host.dir, name), []byte(code), 0o600))
	}
	for command, want := range map[string]string{
		"java Billing.java": card,
		"NODE_EXTRA_CA_CERTS=$CRYPTOSERVE_CA node billing.mjs":           card,
		"javac Billing.java Threads.java -d out && java -cp out Threads": "",
	} {
		if got := host.run(node, "bash", "-euc", command); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}
