package passkey

import "testing"

func TestOriginIsSerializedAsInBrowsers(t *testing.T) {
	for configured, want := range map[string]string{
		"https://keys.example.org:443":  "https://keys.example.org",
		"https://Keys.Example.ORG:8443": "https://keys.example.org:8443",
		"https://keys.example.org:":     "https://keys.example.org",
		"https://Schlüssel.example":     "https://xn--schlssel-95a.example",
	} {
		if got, _, err := parseOrigin(configured); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", configured, got, err, want)
		}
	}
}
