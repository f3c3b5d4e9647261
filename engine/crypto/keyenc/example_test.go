package keyenc_test

import (
	"encoding/base64"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/keyenc"
)

// The key of RFC 8037 appendix A.
func Example() {
	public, err := base64.RawURLEncoding.DecodeString("11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo")
	if err != nil {
		panic(err)
	}
	text, err := keyenc.PEM(algs.Ed25519, public)
	if err != nil {
		panic(err)
	}
	jwk, err := keyenc.JWK(algs.Ed25519, "release", public)
	if err != nil {
		panic(err)
	}
	fmt.Printf("%s%s\n", text, jwk)
	// Output:
	// -----BEGIN PUBLIC KEY-----
	// MCowBQYDK2VwAyEA11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=
	// -----END PUBLIC KEY-----
	// {"crv":"Ed25519","kty":"OKP","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo","kid":"release","use":"sig"}
}
