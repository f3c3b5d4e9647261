package profile

// customProfile is a profile file. It also accepts the keys that released versions used.
type customProfile struct {
	Profile      `yaml:",inline"`
	FormerAdvice string `yaml:"mend"`
}
