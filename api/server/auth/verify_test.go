package auth

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
	"cryptoserve/tools/dev/testenv"
)

func TestVerifyGoodToken(t *testing.T) {
	f := newFixture(t)
	s, err := f.verifier.Authenticate("Bearer " + f.accessToken(t, shop))
	if err != nil {
		t.Fatal(err)
	}
	if s.Kind != rbac.KindApplication || s.ID != shop || s.Tenant != "tenant-1" || s.Credential != "key-1" {
		t.Errorf("the subject is %+v", s)
	}
	if !slices.Equal(s.AllowedContexts, []string{"user-pii", "general"}) {
		t.Errorf("narrowed to %v", s.AllowedContexts)
	}
	if !s.Expires.Equal(start.Add(AccessLifetime)) {
		t.Errorf("expires at %v", s.Expires)
	}
}

// TestForgeryBaseline checks that forge can produce a valid token, so the forged tokens below are rejected only for
// their intended defect.
func TestForgeryBaseline(t *testing.T) {
	f := newFixture(t)
	token := forge(t, goodHeader, goodClaims(t, nil), jwt.SigningMethodEdDSA, f.keys[shop])
	if _, err := f.verifier.Verify(token); err != nil {
		t.Fatal(err)
	}
}

// TestHeaderAttacks covers the header attacks in RFC 8725, sections 2 and 3.
func TestHeaderAttacks(t *testing.T) {
	f := newFixture(t)
	public := []byte(f.Application(shop).PublicKey)
	der, err := x509.MarshalPKIXPublicKey(ed25519.PublicKey(public))
	if err != nil {
		t.Fatal(err)
	}
	key := f.keys[shop]
	_, attacker, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	jwk := `{"kty":"OKP","crv":"Ed25519","x":"` +
		base64.RawURLEncoding.EncodeToString(attacker.Public().(ed25519.PublicKey)) + `"}`
	none := func(alg string) string {
		return forge(t, `{"alg":"`+alg+`","kid":"key-1","typ":"JWT"}`, goodClaims(t, nil), jwt.SigningMethodNone,
			jwt.UnsafeAllowNoneSignatureType)
	}
	hs256 := func(secret []byte) string {
		return forge(t, `{"alg":"HS256","kid":"key-1","typ":"JWT"}`, goodClaims(t, nil), jwt.SigningMethodHS256, secret)
	}
	eddsa := func(head string, k ed25519.PrivateKey) string {
		return forge(t, head, goodClaims(t, nil), jwt.SigningMethodEdDSA, k)
	}
	for name, c := range map[string]struct {
		token string
		want  error
	}{
		"none":                           {none("none"), errAlgorithm},
		"None":                           {none("None"), errAlgorithm},
		"NONE":                           {none("NONE"), errAlgorithm},
		"none in an EdDSA header":        {none("EdDSA"), errSignature},
		"HS256 with the raw public key":  {hs256(public), errAlgorithm},
		"HS256 with the DER public key":  {hs256(der), errAlgorithm},
		"HS256 with the PEM public key":  {hs256(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})), errAlgorithm},
		"HS256 with the refresh key":     {hs256(f.refreshKey), errAlgorithm},
		"eddsa in small letters":         {eddsa(`{"alg":"eddsa","kid":"key-1","typ":"JWT"}`, key), errAlgorithm},
		"no algorithm":                   {eddsa(`{"kid":"key-1","typ":"JWT"}`, key), errAlgorithm},
		"algorithm of another type":      {eddsa(`{"alg":["EdDSA"],"kid":"key-1","typ":"JWT"}`, key), errBadHeader},
		"wrong key id":                   {eddsa(`{"alg":"EdDSA","kid":"key-2","typ":"JWT"}`, key), errKeyID},
		"no key id":                      {eddsa(`{"alg":"EdDSA","typ":"JWT"}`, key), errKeyID},
		"empty key id":                   {eddsa(`{"alg":"EdDSA","kid":"","typ":"JWT"}`, key), errKeyID},
		"key id that is a path":          {eddsa(`{"alg":"EdDSA","kid":"../../dev/null","typ":"JWT"}`, key), errKeyID},
		"type of another token":          {eddsa(`{"alg":"EdDSA","kid":"key-1","typ":"dpop+jwt"}`, key), errAlgorithm},
		"own key in the header":          {eddsa(`{"alg":"EdDSA","kid":"key-1","typ":"JWT","jwk":`+jwk+`}`, attacker), errSignature},
		"key from an address":            {eddsa(`{"alg":"EdDSA","kid":"key-1","typ":"JWT","jku":"https://a.example"}`, attacker), errSignature},
		"certificate in the header":      {eddsa(`{"alg":"EdDSA","kid":"key-1","typ":"JWT","x5c":[]}`, attacker), errSignature},
		"critical extension":             {eddsa(`{"alg":"EdDSA","kid":"key-1","typ":"JWT","crit":["exp"]}`, key), errBadHeader},
		"algorithm twice":                {eddsa(`{"alg":"none","alg":"EdDSA","kid":"key-1","typ":"JWT"}`, key), errBadHeader},
		"key id twice":                   {eddsa(`{"alg":"EdDSA","kid":"key-2","kid":"key-1","typ":"JWT"}`, key), errBadHeader},
		"member in other letters":        {eddsa(`{"ALG":"EdDSA","kid":"key-1","typ":"JWT"}`, key), errAlgorithm},
		"header that is null":            {eddsa(`null`, key), errAlgorithm},
		"header that is a list":          {eddsa(`[]`, key), errBadHeader},
		"header with something after it": {eddsa(goodHeader+`{}`, key), errBadHeader},
		"signed with another key":        {eddsa(goodHeader, attacker), errSignature},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := f.verifier.Verify(c.token)
			wantUnauthenticated(t, err, c.want)
			if _, explained := errors.AsType[*usecase.CredentialError](err); explained {
				t.Errorf("got %v, want no reason", err)
			}
		})
	}
}

// TestAllowedForms checks the alternative token encodings permitted by RFC 7515, RFC 7519, RFC 9068 and RFC 9864.
func TestAllowedForms(t *testing.T) {
	type edit = map[string]any
	at := float64(start.Unix())
	for name, c := range map[string]struct {
		header string
		edit   edit
	}{
		"list of one audience":              {goodHeader, edit{"aud": []string{"cryptoserve-api"}}},
		"for others too":                    {goodHeader, edit{"aud": []string{"https://other.example", "cryptoserve-api"}}},
		"times with a fraction":             {goodHeader, edit{"iat": at + 0.25, "nbf": at + 0.25, "exp": at + 600.75}},
		"times with an exponent":            {goodHeader, edit{"exp": json.RawMessage(fmt.Sprintf("%.9e", at+600))}},
		"claims of its own":                 {goodHeader, edit{"scope": "encrypt", "cnf": edit{"x5t#S256": "a"}}},
		"no type":                           {`{"alg":"EdDSA","kid":"key-1"}`, nil},
		"type in small letters":             {`{"alg":"EdDSA","kid":"key-1","typ":"jwt"}`, nil},
		"type of an access token":           {`{"alg":"EdDSA","kid":"key-1","typ":"at+jwt"}`, nil},
		"type as a whole media type":        {`{"alg":"EdDSA","kid":"key-1","typ":"application/at+jwt"}`, nil},
		"algorithm by its newer name":       {`{"alg":"Ed25519","kid":"key-1","typ":"JWT"}`, nil},
		"header members that say nothing":   {`{"alg":"EdDSA","kid":"key-1","typ":"JWT","cty":"x","x5t":"AA","own":{"a":[1]}}`, nil},
		"header with white space and order": {"{\n \"typ\": \"JWT\",\r\n\t\"kid\": \"key-1\", \"alg\": \"EdDSA\" }", nil},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			s, err := f.verifier.Verify(forge(t, c.header, goodClaims(t, c.edit), jwt.SigningMethodEdDSA, f.keys[shop]))
			if err != nil || s.ID != shop || s.IssuedAt != start.Unix() {
				t.Errorf("got %+v, %v, want subject %v issued at %d", s, err, shop, start.Unix())
			}
		})
	}
}

// TestClaimAttacks checks that invalid claims are rejected even when signed with the correct key.
func TestClaimAttacks(t *testing.T) {
	hour := start.Add(time.Hour).Unix()
	type edit = map[string]any
	for name, c := range map[string]struct {
		edit edit
		want error
	}{
		"other issuer":                {edit{"iss": "elsewhere"}, errClaims},
		"no issuer":                   {edit{"iss": nil}, errClaims},
		"other audience":              {edit{"aud": "cryptoserve-refresh"}, errClaims},
		"no audience":                 {edit{"aud": nil}, errClaims},
		"list of other audiences":     {edit{"aud": []string{"elsewhere", "cryptoserve-refresh"}}, errClaims},
		"empty list of audiences":     {edit{"aud": []string{}}, errClaims},
		"audience that is a number":   {edit{"aud": 1}, errMalformed},
		"refresh type":                {edit{"type": "refresh"}, errClaims},
		"no type":                     {edit{"type": nil}, errClaims},
		"other tenant":                {edit{"tid": "tenant-2"}, errClaims},
		"no tenant":                   {edit{"tid": nil}, errClaims},
		"other application":           {edit{"sub": blog}, errKeyID},
		"other application, its id":   {edit{"sub": blog, "tid": "tenant-2"}, errKeyID},
		"unknown application":         {edit{"sub": "app_none_0000000000000009"}, errUnknownApplication},
		"no subject":                  {edit{"sub": nil}, errUnknownApplication},
		"no token id":                 {edit{"jti": nil}, errClaims},
		"expired":                     {edit{"iat": start.Add(-2 * time.Hour).Unix(), "exp": start.Add(-time.Hour).Unix()}, errExpired},
		"expires now":                 {edit{"iat": start.Add(-time.Hour).Unix(), "exp": start.Unix()}, errExpired},
		"no expiry":                   {edit{"exp": nil}, errClaims},
		"expiry as text":              {edit{"exp": "4102444800"}, errMalformed},
		"expiry with a fraction, far": {edit{"exp": 4102444800.5}, errClaims},
		"expiry out of range":         {edit{"exp": 1e300}, errMalformed},
		"expiry before issue":         {edit{"iat": hour, "exp": hour - 1}, errNotYetValid},
		"negative issue time":         {edit{"iat": -1}, errMalformed},
		"no issue time":               {edit{"iat": nil}, errClaims},
		"issued in the future":        {edit{"iat": start.Add(leeway + time.Second).Unix()}, errNotYetValid},
		"not valid yet":               {edit{"nbf": start.Add(leeway + time.Second).Unix()}, errNotYetValid},
		"lives longer than an hour":   {edit{"exp": hour + 1}, errClaims},
		"contexts that are not a set": {edit{"contexts": "user-pii"}, errMalformed},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			_, err := f.verifier.Verify(forge(t, goodHeader, goodClaims(t, c.edit), jwt.SigningMethodEdDSA, f.keys[shop]))
			wantUnauthenticated(t, err, c.want)
		})
	}
}

func TestReasonNeedsValidSignature(t *testing.T) {
	type edit = map[string]any
	now := start.Unix()
	f := newFixture(t)
	check := func(changes edit, reason fault.Cause, text string) {
		t.Helper()
		_, err := f.verifier.Verify(forge(t, goodHeader, goodClaims(t, changes), jwt.SigningMethodEdDSA, f.keys[shop]))
		if e, ok := errors.AsType[*usecase.CredentialError](err); !ok || e.Reason != reason || !strings.Contains(e.Message, text) {
			t.Errorf("%v: got %v, want reason %s and %q", changes, err, reason, text)
		}
		_, err = f.verifier.Verify(forge(t, goodHeader, goodClaims(t, changes), jwt.SigningMethodEdDSA, f.keys[blog]))
		if e, ok := errors.AsType[*usecase.CredentialError](err); ok || err == nil {
			t.Errorf("%v with another key: got %v, want a rejection without a reason", changes, e)
		}
	}
	check(edit{"iat": now - 120}, "invalid-lifetime", "3600 seconds")
	check(edit{"iat": now - 120, "exp": now - 60}, "token-expired", "expired")
	check(edit{"iat": now + 60}, "token-not-yet-valid", "5s ahead")
	check(edit{"exp": now * 1000}, "invalid-token", "Unix seconds")
	check(edit{"exp": nil}, "invalid-token", "iat or exp")
	check(edit{"tid": "default"}, "wrong-tenant", "tid")
	check(edit{"aud": "api"}, "wrong-audience", accessAudience)
	check(edit{"iss": nil}, "invalid-token", "set iss")
	check(edit{"type": nil}, "invalid-token", "type claim")
	check(edit{"jti": nil}, "invalid-token", "jti")
	f.change(shop, func(a *entity.Application) { a.Status = entity.Disabled })
	check(nil, "application-disabled", "app enable")
}

func TestClaimTextAttacks(t *testing.T) {
	f := newFixture(t)
	good := goodClaims(t, nil)
	inside := strings.TrimSuffix(good, "}")
	for name, body := range map[string]string{
		"subject twice":            inside + `,"sub":"` + shop + `"}`,
		"expiry twice":             inside + `,"exp":4102444800}`,
		"contexts twice":           inside + `,"contexts":["general"]}`,
		"twice in a nested object": inside + `,"more":{"a":1,"a":2}}`,
		"something after it":       good + `{}`,
		"invalid UTF-8":            inside + ",\"name\":\"\xff\"}",
		"null":                     `null`,
		"list":                     `[]`,
		"empty":                    ``,
	} {
		t.Run(name, func(t *testing.T) {
			_, err := f.verifier.Verify(forge(t, goodHeader, body, jwt.SigningMethodEdDSA, f.keys[shop]))
			wantUnauthenticated(t, err, nil)
		})
	}
	t.Run("claim in other letters is no claim", func(t *testing.T) {
		body := strings.Replace(good, `"sub"`, `"SUB"`, 1)
		_, err := f.verifier.Verify(forge(t, goodHeader, body, jwt.SigningMethodEdDSA, f.keys[shop]))
		wantUnauthenticated(t, err, errUnknownApplication)
	})
}

func TestTokenFormAttacks(t *testing.T) {
	f := newFixture(t)
	good := f.accessToken(t, shop)
	head, body, signature := segments(good)
	otherHead, otherBody, _ := segments(f.accessToken(t, blog))
	long := forge(t, goodHeader, goodClaims(t, map[string]any{"name": strings.Repeat("a", MaxTokenBytes)}),
		jwt.SigningMethodEdDSA, f.keys[shop])
	for name, token := range map[string]string{
		"empty":                         "",
		"dots only":                     "..",
		"no signature":                  head + "." + body + ".",
		"no signature part":             head + "." + body,
		"four parts":                    good + ".",
		"five parts, encrypted form":    good + "..",
		"longer than the limit":         long,
		"padding":                       good + "=",
		"line break":                    good + "\n",
		"line break inside":             head + ".\r\n" + body + "." + signature,
		"space before":                  " " + good,
		"standard alphabet":             head + "." + body + "." + strings.NewReplacer("-", "+", "_", "/").Replace(signature) + "+",
		"body of another token":         head + "." + otherBody + "." + signature,
		"header of another token":       otherHead + "." + body + "." + signature,
		"last bits changed":             good[:len(good)-1] + string(nextInAlphabet(good[len(good)-1])),
		"signature of S plus L":         head + "." + body + "." + addOrder(t, signature),
		"refresh token":                 f.refreshToken(t, shop),
		"session token":                 SessionPrefix + strings.Repeat("A", 43),
		"text":                          "hello",
		"bytes that are not in any JWT": "\x00\xff\xfe",
	} {
		t.Run(name, func(t *testing.T) {
			_, err := f.verifier.Verify(token)
			wantUnauthenticated(t, err, nil)
		})
	}
}

// nextInAlphabet returns the base64url digit after b: it differs from b in the bits that a 64-byte signature leaves unused.
func nextInAlphabet(b byte) byte {
	const digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	return digits[(strings.IndexByte(digits, b)+1)%len(digits)]
}

// addOrder returns the signature with the group order added to S, which some verifiers accept (RFC 8032 section 8.4).
func addOrder(t *testing.T, signature string) string {
	t.Helper()
	b, err := base64.RawURLEncoding.DecodeString(signature)
	if err != nil {
		t.Fatal(err)
	}
	order := [32]byte{0xed, 0xd3, 0xf5, 0x5c, 0x1a, 0x63, 0x12, 0x58, 0xd6, 0x9c, 0xf7, 0xa2, 0xde, 0xf9, 0xde, 0x14, 31: 0x10}
	carry := 0
	for i := range order {
		sum := int(b[32+i]) + int(order[i]) + carry
		b[32+i], carry = byte(sum), sum>>8
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

func TestVerifyByCurrentRecord(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*entity.Application)
		want error
	}{
		"disabled":       {func(a *entity.Application) { a.Status = entity.Disabled }, errUnknownApplication},
		"unknown status": {func(a *entity.Application) { a.Status = entity.StatusUnknown }, errUnknownApplication},
		"new key id":     {func(a *entity.Application) { a.KeyID = "key-9" }, errKeyID},
		"no key id":      {func(a *entity.Application) { a.KeyID = "" }, errKeyID},
		"new key":        {func(a *entity.Application) { a.PublicKey = make([]byte, ed25519.PublicKeySize) }, errSignature},
		"short key":      {func(a *entity.Application) { a.PublicKey = a.PublicKey[:31] }, errUnknownApplication},
		"other tenant":   {func(a *entity.Application) { a.Tenant = "tenant-2" }, errClaims},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			token := f.accessToken(t, shop)
			f.change(shop, c.edit)
			_, err := f.verifier.Verify(token)
			wantUnauthenticated(t, err, c.want)
		})
	}
}

func TestVerifyWithinLeeway(t *testing.T) {
	f := newFixture(t)
	token := f.accessToken(t, shop)
	f.clock.at = start.Add(-leeway)
	if _, err := f.verifier.Verify(token); err != nil {
		t.Errorf("a token from a node whose clock is %v ahead is refused: %v", leeway, err)
	}
}

func TestNarrowing(t *testing.T) {
	f := newFixture(t)
	for name, c := range map[string]struct {
		contexts any
		want     []string
		isNil    bool
	}{
		"some":   {[]string{"general"}, []string{"general"}, false},
		"none":   {[]string{}, nil, false},
		"absent": {nil, nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := f.verifier.Verify(forge(t, goodHeader, goodClaims(t, map[string]any{"contexts": c.contexts}),
				jwt.SigningMethodEdDSA, f.keys[shop]))
			if err != nil {
				t.Fatal(err)
			}
			if !slices.Equal(s.AllowedContexts, c.want) || (s.AllowedContexts == nil) != c.isNil {
				t.Errorf("narrowed to %#v", s.AllowedContexts)
			}
		})
	}
}

func TestCacheHit(t *testing.T) {
	f := newFixture(t)
	token := f.accessToken(t, shop)
	first, err := f.verifier.Verify(token)
	if err != nil {
		t.Fatal(err)
	}
	// The engine checks the application record on every operation, so a cache hit must not read it.
	f.change(shop, func(a *entity.Application) { a.PublicKey = nil })
	second, err := f.verifier.Verify(token)
	if err != nil || second != first {
		t.Errorf("the second look gave %p, %v, want the same subject %p", second, err, first)
	}
	f.clock.at = start.Add(AccessLifetime - time.Nanosecond)
	if _, err := f.verifier.Verify(token); err != nil {
		t.Errorf("refused just before its expiry: %v", err)
	}
	f.clock.at = start.Add(AccessLifetime)
	_, err = f.verifier.Verify(token)
	wantUnauthenticated(t, err, errExpired)
	f.clock.at = start
	_, err = f.verifier.Verify(token)
	wantUnauthenticated(t, err, errUnknownApplication) // evicted, so fully verified again
}

// TestRecentTokenIsKnownByAllOfIt checks that the recent-token cache compares the whole token, not just its suffix.
func TestRecentTokenIsKnownByAllOfIt(t *testing.T) {
	testenv.Slow(t)
	f := newFixture(t)
	token := f.accessToken(t, shop)
	for range 2 { // the second call is a cache hit and adds the token to the recent-token cache
		if _, err := f.verifier.Verify(token); err != nil {
			t.Fatal(err)
		}
	}
	if f.verifier.recent.get(token, start) == nil {
		t.Error("the token is not known by its text")
	}
	if f.verifier.recent.get(token, start.Add(recentTokenTTL)) != nil {
		t.Error("the token is still known a moment later")
	}
	for at := range len(token) - 3 {
		changed := []byte(token)
		changed[at] ^= 1
		if s, err := f.verifier.Verify(string(changed)); err == nil {
			t.Fatalf("with byte %d changed it proves %+v", at, s)
		}
	}
}

func TestCacheKeepsNoRefusedToken(t *testing.T) {
	f := newFixture(t)
	token := f.accessToken(t, shop)
	f.change(shop, func(a *entity.Application) { a.Status = entity.Disabled })
	_, err := f.verifier.Verify(token)
	wantUnauthenticated(t, err, errUnknownApplication)
	if n := f.verifier.verified.EstimatedSize(); n != 0 {
		t.Errorf("%d refused tokens are remembered", n)
	}
	f.change(shop, func(a *entity.Application) { a.Status = entity.Enabled })
	if _, err := f.verifier.Verify(token); err != nil {
		t.Errorf("refused after the application was enabled: %v", err)
	}
}

func TestCacheIsBounded(t *testing.T) {
	f := newFixture(t)
	v, err := NewVerifier(VerifierConfig{Directory: f.fakeDirectory, Now: f.clock.now, CacheEntries: 4})
	if err != nil {
		t.Fatal(err)
	}
	for range 40 {
		if _, err := v.Verify(f.accessToken(t, shop)); err != nil {
			t.Fatal(err)
		}
	}
	v.verified.CleanUp()
	if n := v.verified.EstimatedSize(); n > 4 {
		t.Errorf("%d tokens are remembered, want 4 at most", n)
	}
}

func TestAuthenticateHeader(t *testing.T) {
	f := newFixture(t)
	token := f.accessToken(t, shop)
	for name, c := range map[string]struct {
		header string
		good   bool
	}{
		"bearer":         {"Bearer " + token, true},
		"small letters":  {"bearer " + token, true},
		"empty":          {"", false},
		"scheme alone":   {"Bearer ", false},
		"no scheme":      {token, false},
		"other scheme":   {"Basic " + token, false},
		"two spaces":     {"Bearer  " + token, true},
		"trailing space": {"Bearer " + token + " ", false},
		"two tokens":     {"Bearer " + token + ", Bearer " + token, false},
		"tab":            {"Bearer\t" + token, false},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := f.verifier.Authenticate(c.header)
			if c.good {
				if err != nil {
					t.Error(err)
				}
				return
			}
			wantUnauthenticated(t, err, nil)
		})
	}
}

func BenchmarkVerifyCached(b *testing.B) {
	f := newFixture(b)
	header := "Bearer " + f.accessToken(b, shop)
	b.ReportAllocs()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if _, err := f.verifier.Authenticate(header); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func BenchmarkVerifyFull(b *testing.B) {
	f := newFixture(b)
	token := f.accessToken(b, shop)
	b.ReportAllocs()
	for b.Loop() {
		if _, _, err := f.verifier.access.parse(token, f.Application, accessKey); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkEd25519 measures signature verification alone, the lower bound for BenchmarkVerifyFull.
func BenchmarkEd25519(b *testing.B) {
	f := newFixture(b)
	token := f.accessToken(b, shop)
	head, body, encoded := segments(token)
	signature, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		b.Fatal(err)
	}
	message, key := []byte(head+"."+body), ed25519.PublicKey(f.Application(shop).PublicKey)
	for b.Loop() {
		if !ed25519.Verify(key, message, signature) {
			b.Fatal("not verified")
		}
	}
}

func BenchmarkCertificate(b *testing.B) {
	f := newFixture(b)
	certificate := newCertificate(b, newKey(b), nil)
	f.pin(shop, certificate)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := f.verifier.Certificate(certificate); err != nil {
			b.Fatal(err)
		}
	}
}
