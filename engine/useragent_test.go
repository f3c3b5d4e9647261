package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"cryptoserve/engine/enginetest/testbed"
	"cryptoserve/engine/service/encryption"
)

// recordedAgent encrypts with the given User-Agent and returns the value in the audit record.
func recordedAgent(w *testbed.Fixture, agent string) string {
	w.T.Helper()
	c := w.Call()
	c.UserAgent = agent
	if _, err := w.Engine.Encryption.Encrypt(w.T.Context(), c, &encryption.EncryptRequest{Context: "user-pii", Plaintext: []byte("x")}); err != nil {
		w.T.Fatal(err)
	}
	return w.Audit.Last.Load().UserAgent
}

func TestUserAgentIsRecorded(t *testing.T) {
	t.Parallel()
	w := testbed.New(t)
	const (
		browser = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36 Edg/131.0.0.0"
		token   = "eyJhbGciOiJFZERTQSIsInR5cCI6IkpXVCJ9.eyJzdWIiOiJhcHBfMSJ9.c2lnbmF0dXJl"
	)
	for name, c := range map[string]struct{ sent, want string }{
		"none":                       {"", ""},
		"program":                    {"cryptoserve-go", "cryptoserve-go"},
		"browser":                    {browser, browser},
		"Java":                       {"Apache-HttpClient/5.3.1 (Java/21.0.2)", "Apache-HttpClient/5.3.1 (Java/21.0.2)"},
		"a token":                    {"billing " + token + " v2", "billing [token withheld: "},
		"a password":                 {"billing/1.0 password=hunter2", "billing/1.0 password=[secret withheld]"},
		"a token across the bound":   {strings.Repeat("word ", 48) + token + " v2", strings.Repeat("word ", 48) + "…"},
		"a long word and nothing":    {strings.Repeat("a", 10_000), "…"},
		"a token longer than a look": {strings.Repeat(token, 10), "…"},
	} {
		for range 2 { // the second call hits the cache
			if got := recordedAgent(w, c.sent); !strings.HasPrefix(got, c.want) || c.want == "" && got != "" || strings.Contains(got, token[:40]) {
				t.Errorf("%s: recorded as %q", name, got)
			}
		}
	}
	for i := range 1000 { // more agents than the cache holds
		if name := fmt.Sprint("program-", i); recordedAgent(w, name) != name {
			t.Fatalf("%s was recorded as another", name)
		}
	}
}
