package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestKMIPListen(t *testing.T) {
	for listen, want := range map[string]string{
		"": "<nil>", "0.0.0.0:5696": "<nil>", "5696": "is not host:port", ":8443": "already in use by listen",
	} {
		c := Config{Listen: "192.0.2.1:8443", KMIP: KMIPConfig{Listen: listen}}
		if err := errors.Join(slices.Concat(c.KMIP.problems(), c.portProblems())...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %q", listen, err, want)
		}
	}
	c := Config{Listen: "192.0.2.1:8443", KMIP: KMIPConfig{Listen: "192.0.2.2:5696"}}
	if names := c.CertificateNames(); !slices.Equal(names, []string{localhost, "192.0.2.1", "192.0.2.2"}) {
		t.Errorf("certificate names: %v", names)
	}
	next := c
	next.KMIP.Listen = "127.0.0.1:5696"
	if changed := c.RestartRequired(&next); len(changed) > 0 {
		t.Errorf("restart required for %v", changed)
	}
	if warnings := fmt.Sprint(next.Warnings(t.Context())); !strings.Contains(warnings, "kmip.listen: is a loopback address") {
		t.Errorf("warnings: %s", warnings)
	}
}
