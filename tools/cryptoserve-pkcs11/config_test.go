package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestConfiguration(t *testing.T) {
	const valid = "servers: [https://file]\ncontexts: [a, b]\n"
	for _, c := range []struct {
		text string // of the file "default"
		from sources
		want string
	}{
		{"# only comments", sources{server: "https://env"}, "[] [] hsm"},
		{valid, sources{server: "https://env", ca: "missing"}, "[https://file] [a b] hsm"},
		{valid, sources{server: "https://env", context: "c"}, "[https://env] [c] hsm"},
		{valid, sources{file: "default", server: "https://env", context: "c"}, "[https://file] [a b] hsm"},
		{"protection: host", sources{file: "default", server: "https://env", context: "c"}, "[https://env] [c] host"},
		{"", sources{context: "c"}, "no server is set"},
		{"", sources{file: "default"}, "empty"},
		{"", sources{server: "http://env", context: "c"}, "https://"},
		{"", sources{server: "https://env", context: "c,c"}, "repeated"},
		{"servers: [https://file]", sources{}, "no context is set"},
		{"servers: [node:8443]\ncontexts: [a]", sources{}, "check servers in "},
		{valid + "ca: default", sources{}, "CA file"},
		{valid + "pin: 1", sources{}, "line 3"},
		{valid + "protection: software", sources{}, "must be hsm or host"},
		{valid + "timeout: 0s", sources{}, "must be between"},
	} {
		c.from.directory, c.from.defaultFile = t.TempDir(), "default"
		noError(t, os.WriteFile(filepath.Join(c.from.directory, "default"), []byte(c.text), 0o600))
		s, err := c.from.resolve(t.Context())
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%v %v %s", s.Servers, s.Contexts, s.Protection)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q with %+v: got %s, want %s", c.text, c.from, got, c.want)
		}
	}
}
