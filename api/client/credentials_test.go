package client

import "testing"

func TestTextWithoutCertificatesDoesNotSelectSystemRoots(t *testing.T) {
	if _, err := New(Config{Server: "https://node", CA: Certificates([]byte("RECORD OF A FIRST RUN\n"))}); err == nil {
		t.Error("the CA was accepted")
	}
}
