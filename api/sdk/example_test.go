package sdk_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"cryptoserve/api/sdk"
)

func Example() {
	ctx := context.Background()
	app, err := sdk.Open(ctx, sdk.Config{
		Name: "shop", Contexts: []string{"user-pii"},
		Client: exampleClient(), // omit this to use CRYPTOSERVE_TOKEN_FILE or the session of 'cryptoserve login'
	})
	if err != nil {
		log.Fatal(err)
	}
	ciphertext, err := app.Encrypt(ctx, "user-pii", []byte("hello"))
	if err != nil {
		log.Fatal(err)
	}
	plaintext, err := app.Decrypt(ctx, "user-pii", ciphertext)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(plaintext))
	// Output: hello
}

// Each distinct server warning is reported once. Without OnWarning, it is logged with log/slog.
func Example_warnings() {
	ctx, cfg := context.Background(), sdk.Config{Name: "shop", Client: exampleClient()}
	cfg.Client.OnWarning = func(warning string) { fmt.Println(warning) }
	app, err := sdk.Open(ctx, cfg)
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		if _, err := app.EncryptText(ctx, "legacy", "hello"); err != nil {
			log.Fatal(err)
		}
	}
	// Output: policy retire-legacy: use the context user-pii
}

// A ciphertext that is bound to one row cannot be decrypted for another.
func ExampleBind() {
	ctx, app := context.Background(), openApp()
	ciphertext, err := app.EncryptText(ctx, "user-pii", "alice@example.com", sdk.Bind([]byte("row 17")))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(app.DecryptText(ctx, "user-pii", ciphertext, sdk.Bind([]byte("row 17"))))
	_, err = app.DecryptText(ctx, "user-pii", ciphertext, sdk.Bind([]byte("row 18")))
	fmt.Println(errors.Is(err, sdk.ErrDecryptFailed))
	// Output:
	// alice@example.com <nil>
	// true
}

func ExampleApp_EncryptJSON() {
	ctx, app := context.Background(), openApp()
	type address struct{ City string }
	ciphertext, err := app.EncryptJSON(ctx, "user-pii", address{City: "Bern"})
	if err != nil {
		log.Fatal(err)
	}
	var home address
	if err := app.DecryptJSON(ctx, "user-pii", ciphertext, &home); err != nil {
		log.Fatal(err)
	}
	fmt.Println(home.City)
	// Output: Bern
}

// A bad item sets only its own error.
func ExampleApp_DecryptBatch() {
	ctx, app := context.Background(), openApp()
	ciphertext, err := app.Encrypt(ctx, "user-pii", []byte("alice"))
	if err != nil {
		log.Fatal(err)
	}
	results, err := app.DecryptBatch(ctx, "user-pii", []sdk.Item{{Data: ciphertext}, {Data: []byte("damaged")}})
	if err != nil {
		log.Fatal(err)
	}
	for _, r := range results {
		fmt.Printf("%q failed=%t\n", r.Data, r.Err != nil)
	}
	// Output:
	// "alice" failed=false
	// "" failed=true
}

func ExampleApp_EncryptStream() {
	ctx, app := context.Background(), openApp()
	var ciphertext bytes.Buffer // or a file
	if err := app.EncryptStream(ctx, "user-pii", &ciphertext, strings.NewReader("a long report")); err != nil {
		log.Fatal(err)
	}
	if err := app.DecryptStream(ctx, "user-pii", os.Stdout, &ciphertext); err != nil {
		log.Fatal(err) // the output may be incomplete
	}
	// Output: a long report
}

// Rewrap keeps the form of its input, here the value of an encrypted column.
func ExampleApp_Rewrap() {
	ctx, app := context.Background(), openApp()
	ciphertext, err := app.EncryptText(ctx, "user-pii", "alice")
	if err != nil {
		log.Fatal(err)
	}
	stored, err := app.Rewrap(ctx, "user-pii", []byte("ENC:"+ciphertext))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(stored[:4]))
	fmt.Println(app.DecryptText(ctx, "user-pii", string(stored)))
	// Output:
	// ENC:
	// alice <nil>
}

func ExampleHash() {
	fmt.Println(sdk.Hash([]byte("hello"), "SHA-256"))
	// Output: 2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824 <nil>
}

func ExampleVerifyMAC() {
	key := []byte("a key that the application holds")
	mac, err := sdk.MAC([]byte("pay 10"), key, "HMAC-SHA256")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(sdk.VerifyMAC([]byte("pay 10"), key, mac, "HMAC-SHA256"))
	fmt.Println(sdk.VerifyMAC([]byte("pay 90"), key, mac, "HMAC-SHA256"))
	// Output:
	// true <nil>
	// false <nil>
}
