package certfile

import "strings"

const rawKeyAdvice = ", not a raw key; its exact bytes are used, so check the file and the algorithm"

// RawKeyWarnings returns a warning if a secret key is a key or certificate container.
func RawKeyWarnings(key []byte) []string {
	f := Detect(key)
	if f == nil {
		return nil
	}
	return []string{"the secret is " + f.Name + rawKeyAdvice}
}

// IsRawKeyWarning reports whether a warning comes from RawKeyWarnings.
func IsRawKeyWarning(warning string) bool { return strings.HasSuffix(warning, rawKeyAdvice) }
