package profile

// customProfile is the YAML form of an operator's profile file. For compatibility, it also accepts the field names that
// earlier releases used.
type customProfile struct {
	Profile      `yaml:",inline"`
	FormerAdvice string `yaml:"mend"`
}
