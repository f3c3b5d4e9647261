package config

import (
	"slices"
	"testing"
)

func TestSettingsShowTheEndpointsRegion(t *testing.T) {
	c := parse(t, `backup:
  targets:
    - {name: aws, s3: {endpoint: "https://s3.eu-central-1.amazonaws.com", bucket: backups, access_key: a, secret_key_file: /etc/s3.key}}
    - {name: own, s3: {endpoint: "https://s3.example.com", bucket: backups, access_key: a, secret_key_file: /etc/s3.key}}
`)
	settings := c.Settings()

	for key, want := range map[string]string{
		"backup.targets[0].s3.region": "eu-central-1",
		"backup.targets[1].s3.region": "us-east-1",
	} {
		i := slices.IndexFunc(settings, func(s Setting) bool { return s.Key == key })
		if i < 0 {
			t.Fatalf("the settings lack %s", key)
		}
		if got := settings[i]; got.Value != want || got.Source != SourceDefault {
			t.Errorf("%s is %v from %v, want the default %s", key, got.Value, got.Source, want)
		}
	}
}
