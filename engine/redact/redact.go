// Package redact removes secrets from text bound for the audit log, the node's log and error responses. Users and
// clients sometimes put a token in a URL path or a password in a name field, which would expose it to anyone who reads
// the logs.
//
// Secrets are recognized by their format and replaced with a marker that names their type. For random secrets, the
// marker includes a prefix of the SHA-256 hash, which can be matched against other records or the session list:
//
//	[session token withheld: 9f86d081]
//	[password withheld]
package redact

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"regexp"
	"strings"
	"unicode"
)

// minSecretLength is the length in bytes below which text is not scanned. Shorter secrets are indistinguishable from
// words.
const minSecretLength = 8

// secretPattern matches one type of secret. If several patterns match, the first one wins.
type secretPattern struct {
	name    string
	pattern *regexp.Regexp
	// group is the submatch that holds the secret. confirm, if set, filters out false positives.
	group   int
	confirm func(string) bool
	// guessable marks low-entropy secrets, such as passwords. The text that replaces them includes no hash prefix,
	// because a hash would let an attacker confirm a guess.
	guessable bool
	// usable is set for the exact formats, and reports whether a match is complete enough to be a credential. Every
	// match of such a format contains hint, in any case.
	usable func(string) bool
	hint   string
}

// minRandomLength is the shortest random part of a usable credential. The appliance's own, except short tokens, have at
// least 43 characters, so a shorter part lacks more than 64 bits.
const minRandomLength = 32

// shortTokenPrefix starts a short opaque token.
const shortTokenPrefix = "cs_pin_" // #nosec G101 -- a prefix

// isShortToken tells a short token, which always has an uppercase letter, from a name such as docs_pin_verification.
func isShortToken(s string) bool {
	return strings.ContainsFunc(s[len(shortTokenPrefix):], unicode.IsUpper)
}

// prefixed returns the format of a credential that consists of a prefix and random base64url.
func prefixed(name, prefix string) secretPattern {
	return secretPattern{
		name: name, hint: prefix, pattern: regexp.MustCompile(`(?i)` + prefix + `[A-Za-z0-9_-]{6,}`),
		usable: func(s string) bool { return hasRandomPart(s[len(prefix):]) },
	}
}

// hasRandomPart tells base64 from the rest of a name such as cs_device_registry.
func hasRandomPart(s string) bool {
	return len(s) >= minRandomLength && strings.ContainsFunc(s, unicode.IsUpper)
}

// isSignedToken tells a JWT from the end of a name such as surveyJanuary2026.
func isSignedToken(s string) bool { return strings.Count(s, ".") >= 2 && len(s) >= 2*minRandomLength }

var secretPatterns = []secretPattern{
	{
		name: "private key", hint: "private key", usable: func(string) bool { return true },
		pattern: regexp.MustCompile(`(?s)-----BEGIN [A-Z0-9 ]*PRIVATE KEY-----.*?(?:-----END [A-Z0-9 ]*PRIVATE KEY-----|$)`),
	},
	{
		name: "client key", hint: "private_key", usable: hasRandomPart, group: 1,
		pattern: regexp.MustCompile(`private_key[\\"]*\s*:[\s\\"]*([A-Za-z0-9+/]{32,}=*)`),
	},
	prefixed("session token", "cs_session_"),
	prefixed("invitation code", "cs_invite_"),
	prefixed("invitation code", "csj1_"),
	prefixed("device code", "cs_device_"),
	prefixed("token", "cs_token_"),
	{
		name: "token", hint: shortTokenPrefix, confirm: isShortToken,
		usable: func(s string) bool { return strings.HasPrefix(s, shortTokenPrefix) && isShortToken(s) },
		// With fewer than 12 of its 23 characters, the random part lacks more than 64 bits.
		pattern: regexp.MustCompile(`(?i:` + shortTokenPrefix + `)[A-Za-z0-9_-]{12,}`),
	},
	prefixed("secret ID", "cs_secretid_"),
	// A JWS or JWE (RFC 7515, RFC 7516) starts with eyJ, the base64 encoding of the start of a JSON object.
	{name: "token", hint: "eyj", usable: isSignedToken, pattern: regexp.MustCompile(`eyJ[A-Za-z0-9_-]{10,}(?:\.[A-Za-z0-9_-]*)*`)},
	{name: "password", pattern: regexp.MustCompile(`://[^/\s:@]*:([^/\s@]+)@`), group: 1, guessable: true},
	{
		name: "secret", guessable: true, group: 1, confirm: func(s string) bool { return !strings.HasPrefix(s, "[") },
		pattern: regexp.MustCompile(`(?i)(?:password|passwd|passphrase|secret|token|api_?key|client_secret|signature|credential|code|pin)=([^&\s"',;]{4,})`),
	},
	{name: "secret", pattern: regexp.MustCompile(`[A-Za-z0-9+/_=-]{24,}`), confirm: isRandom},
	{name: "password", pattern: regexp.MustCompile(`[^\s/?"',;:=(){}\[\]]{8,}`), confirm: isPassword, guessable: true},
}

// Text returns s with secrets redacted. Names, IDs, digests and paths are preserved.
func Text(s string) string {
	if len(s) < minSecretLength || isHarmless(s) {
		return s
	}
	for i := range secretPatterns {
		f := &secretPatterns[i]
		s = f.replace(s, f.confirm)
	}
	return s
}

// Credentials redacts only usable credentials in an exact format: tokens, codes, JWTs and private keys. It is for names,
// which stay readable even if they look like a password or like random text.
func Credentials(s string) string {
	tooShort := len(s) <= minRandomLength && !strings.Contains(s, shortTokenPrefix)
	if tooShort || !strings.ContainsFunc(s, unicode.IsUpper) {
		return s
	}
	lower := strings.ToLower(s)
	for i := range secretPatterns {
		if f := &secretPatterns[i]; f.usable != nil && strings.Contains(lower, f.hint) {
			s = f.replace(s, f.usable)
		}
	}
	return s
}

// ContainsSecret reports whether Text would redact any part of s.
func ContainsSecret(s string) bool { return Text(s) != s }

// Name redacts text that was supplied as a name or ID. Text with characters that are invalid in names, such as spaces,
// is withheld entirely because it may be a passphrase.
func Name(s string) string {
	if strings.IndexFunc(s, invalidNameRune) >= 0 {
		return "[not a name, withheld]"
	}
	return Text(s)
}

// Path applies Name to each segment of a URL path, which may be preceded by an HTTP method.
func Path(s string) string {
	method, path, found := strings.Cut(s, " /")
	if !found {
		method, path = "", s
	}
	parts := strings.Split(path, "/")
	for i, part := range parts {
		parts[i] = Name(part)
	}
	path = strings.Join(parts, "/")
	if found {
		return method + " /" + path
	}
	return path
}

func invalidNameRune(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("-_.:@+", r)
}

// isHarmless reports whether s cannot match any secret pattern. It is the fast path for ordinary names, IDs and
// addresses. Every secret format contains either a mix of lowercase letters, uppercase letters and digits, or one of
// the character sequences checked here.
func isHarmless(s string) bool {
	var lower, upper, digits bool
	for i := range len(s) {
		switch c := s[i]; {
		case c >= 'a' && c <= 'z':
			lower = true
		case c >= 'A' && c <= 'Z':
			upper = true
		case c >= '0' && c <= '9':
			digits = true
		case c == '_' && i > 1 && (s[i-1] == 's' || s[i-1] == 'S' || s[i-1] == '1'), // prefixes cs_ and csj1_
			c == '-' && i > 0 && s[i-1] == '-', c == '/' && i > 0 && s[i-1] == '/', c == '=':
			return false
		}
		if lower && upper && digits {
			return false
		}
	}
	return !strings.Contains(s, "eyJ")
}

func (f *secretPattern) replace(s string, confirm func(string) bool) string {
	matches := f.pattern.FindAllStringSubmatchIndex(s, -1)
	if matches == nil {
		return s
	}
	var b strings.Builder
	end := 0
	for _, p := range matches {
		from, to := p[2*f.group], p[2*f.group+1]
		if found := s[from:to]; confirm == nil || confirm(found) {
			b.WriteString(s[end:from])
			b.WriteString(f.marker(found))
			end = to
		}
	}
	b.WriteString(s[end:])
	return b.String()
}

func (f *secretPattern) marker(found string) string {
	if f.guessable {
		return "[" + f.name + " withheld]"
	}
	return "[" + f.name + " withheld: " + fingerprint(found) + "]"
}

// fingerprint returns a prefix of the SHA-256 hash of a random secret. The appliance's own tokens are decoded first, so
// that the result matches their stored hash.
func fingerprint(found string) string {
	of := []byte(found)
	if rest, ok := strings.CutPrefix(found, "cs_"); ok {
		_, encoded, _ := strings.Cut(rest, "_")
		if raw, err := base64.RawURLEncoding.DecodeString(encoded); err == nil {
			of = raw
		}
	}
	sum := sha256.Sum256(of)
	return hex.EncodeToString(sum[:4])
}

// isRandom reports whether a long word looks like random base64: it switches often between lowercase, uppercase and
// digits, and has few runs of lowercase letters.
func isRandom(s string) bool {
	lower, upper, digits, transitions := characterClasses(s)
	letters := 0
	for _, syllable := range syllables.FindAllString(s, -1) {
		letters += len(syllable)
	}
	return lower && upper && digits && transitions*10 >= len(s)*3 && letters*10 <= len(s)*4
}

var syllables = regexp.MustCompile(`[a-z]{3,}`)

// isPassword reports whether a word looks like a password that meets typical complexity rules: mixed-case letters and
// digits, plus special characters or digits inside words.
func isPassword(s string) bool {
	lower, upper, digits, _ := characterClasses(s)
	return lower && upper && digits && (strings.ContainsAny(s, "!#$%^&*~|<>€£§") || leet.MatchString(s))
}

var leet = regexp.MustCompile(`[A-Za-z][0-9][a-z]+[0-9][a-z]|[A-Za-z](?:[0-9]+[A-Za-z]+){3}`)

// characterClasses returns the character classes in s and the number of transitions between classes.
func characterClasses(s string) (lower, upper, digits bool, transitions int) {
	before := 0
	for i := range len(s) {
		kind := 0
		switch c := s[i]; {
		case c >= 'a' && c <= 'z':
			kind, lower = 1, true
		case c >= 'A' && c <= 'Z':
			kind, upper = 2, true
		case c >= '0' && c <= '9':
			kind, digits = 3, true
		}
		if i > 0 && kind != before {
			transitions++
		}
		before = kind
	}
	return lower, upper, digits, transitions
}
