package signature_test

import (
	"encoding/base64"
	"fmt"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/crypto/signature"
)

// The key and payload of RFC 8037 appendix A.
func ExampleJWSInput() {
	seed, err := base64.RawURLEncoding.DecodeString("nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A")
	if err != nil {
		panic(err)
	}
	key, err := signature.ParsePrivate(algs.Ed25519, seed)
	if err != nil {
		panic(err)
	}
	defer key.Destroy()
	payload := []byte("Example of Ed25519 signing")
	input, options, err := signature.JWSInput(algs.Ed25519, signature.Options{}, "", payload)
	if err != nil {
		panic(err)
	}
	signed, err := key.Sign(input, options)
	if err != nil {
		panic(err)
	}
	jws := signature.AssembleJWS(input, signed)

	fmt.Println(jws)
	public, err := signature.ParsePublic(algs.Ed25519, key.Public())
	if err != nil {
		panic(err)
	}
	fmt.Println(signature.VerifyJWS(signature.Only(public), jws, payload, signature.Options{}))
	// Output:
	// eyJhbGciOiJFZERTQSJ9..hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg
	// <nil>
}
