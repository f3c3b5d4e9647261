package config

// Dependency is a service that a node starts, serves and stops without. See docs/operate/availability.md.
type Dependency struct {
	Name     string
	Settings []string // the keys that name it, without list indexes
	Finding  string   // the code that reports it
}

// Dependencies lists everything that a node uses besides its own files, its HSM and the other nodes. Tests check that
// it covers every setting, and run a node with each entry absent, failing and hanging.
var Dependencies = []Dependency{
	{"Backup directory", []string{"backup.targets.directory"}, "dependency-unavailable"},
	{"Backup bucket", []string{"backup.targets.s3.endpoint"}, "dependency-unavailable"},
	{"Audit archive", []string{"audit.archive"}, "audit-archive-behind"},
	{"Audit collector", []string{"audit.sinks.address", "audit.sinks.url"}, "audit-sink-behind"},
	{"Audit file sink", []string{"audit.sinks.path"}, "audit-sink-behind"},
	{"Witness", []string{"audit.witnesses.url"}, "dependency-unavailable"},
	{"LDAP directory", []string{"sign_in.providers.urls"}, "directory-unavailable"},
	{"SSO provider", []string{"sign_in.providers.issuer"}, "dependency-unavailable"},
	{"Workload issuer", []string{"workload_identity.discovery.issuer"}, "issuer-keys-unavailable"},
	{"Key store", []string{"hsm.stores.module", "hsm.stores.pin_file"}, "key-store-unavailable"},
	{"DNS", []string{"listen", "cluster.listen", "kmip.listen", "metrics.listen"}, "dependency-unavailable"},
	{
		"Secret or CA file of a dependency",
		[]string{
			"backup.targets.s3.secret_key_file", "backup.targets.s3.ca_file", "audit.witnesses.ca_file",
			"audit.sinks.ca_file", "audit.sinks.certificate_file", "audit.sinks.key_file", "audit.sinks.token_file",
			"audit.sinks.hmac_key_file", "sign_in.providers.ca_file", "sign_in.providers.client_secret_file",
			"sign_in.providers.bind_password_file", "workload_identity.discovery.ca_file",
		},
		"configuration-not-taken",
	},
}
