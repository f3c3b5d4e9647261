// Command sdkuser is an application written against the released Go SDK. It finds its credentials as any application
// does, and encrypts or decrypts its argument: sdkuser encrypt|decrypt TEXT. Do not adapt it to later SDK versions.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"cryptoserve/api/sdk"
)

func main() {
	ctx := context.Background()
	app, err := sdk.Open(ctx, sdk.Config{Name: "shop", Environment: "production"})
	if err != nil {
		log.Fatal(err)
	}
	operation := app.EncryptText
	if os.Args[1] == "decrypt" {
		operation = app.DecryptText
	}
	result, err := operation(ctx, "user-pii", os.Args[2])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(result)
}
