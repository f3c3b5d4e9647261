package main

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
)

func TestMigrationToAnOlderServer(t *testing.T) {
	b := newMigrationBench(t, fakeSource(oneSecret+`kv/data/db?version=3 {"data":{"p":"third"}}`))
	b.old = true

	if written := b.run(t, exitError, "--update requires release 1.5.0", "--update"); written != "" {
		t.Errorf("wrote %s, want nothing", written)
	}
	b.run(t, 0, "secrets: 1 copied and verified")
}

// Copies store these texts, so another format would end their updates.
func TestMigrationSourceID(t *testing.T) {
	for _, c := range []struct{ address, namespace, mount, want string }{
		{"https://user:password@Vault.example:443", "root", "kv/", "https://vault.example mount kv"},
		{"http://vault.example:8200/x", "/team/", "a b/c/", "http://vault.example:8200/x namespace team mount a%20b/c"},
	} {
		address, err := url.Parse(c.address)
		if err != nil {
			t.Fatal(err)
		}
		m := &migration{source: &vaultSource{address: address, header: http.Header{"X-Vault-Namespace": {c.namespace}}}}

		if got := m.sourceID(sourceMount{Path: c.mount}); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
		if got, ok := m.recordedMount(c.want); !ok || got != c.mount {
			t.Errorf("got the mount %q, want %q", got, c.mount)
		}
		if _, ok := m.recordedMount("https://vault.example namespace other mount kv"); ok {
			t.Errorf("%s claims the copies of another namespace", c.address)
		}
	}
}

func TestMigrationReportStartsWithBlockers(t *testing.T) {
	source := oneSecret + `kv/metadata/?list=true {"keys":["a0","a1","a2","a3","a4","a5","a6","z"]}
		kv/metadata/z 403`
	for i := range 7 {
		source += fmt.Sprintf("\nkv/metadata/a%d %s", i, `{"current_version":1,"versions":{"1":{}}}`)
	}
	b := newMigrationBench(t, fakeSource(source))

	b.run(t, exitIncomplete, "Resolve before the cutover (1):\nkv/z: ")
	b.run(t, exitIncomplete, "-versions=1 a4\nand 2 more of the kind deleted-version")
	b.run(t, exitIncomplete, `"kv/a6"`, "--output", "json")
}

func TestMigrationCommandsNameTheExactSecret(t *testing.T) {
	for path, argument := range map[string]string{"a b*": `'kv/a b*'`, "d\u200bb's": `$'kv/d\u200bb\'s'`} {
		want := "cryptoserve secret destroy " + argument + " --all --reason removed-at-source"
		if got := stripControlChars(removalCommand(destination{"kv", path})); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
