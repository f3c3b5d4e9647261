package console

import (
	"encoding/base64"
	"slices"
	"strconv"
	"strings"

	"cryptoserve/api/credentials"
	"cryptoserve/api/interview"
	"cryptoserve/api/wire"
	"cryptoserve/engine/access/rbac"
)

var createCredentialFileOperation = &operation{
	name: "create-credential-file", permission: rbac.AddClientKey, label: "Create credential file",
	title: "Create a credential file for {}", command: "cryptoserve app client-key add {} --out-dir DIR",
	notice: "Credential file created", targetName: applicationName, returnURL: applicationURL,
	plan: func(v *request, id string) ([]string, error) {
		// The count is part of the plan, so reloading the result page does not add another key.
		a, err := v.api.Application(v.ctx, id)
		return []string{"The file holds a new client key. The application has " + plural(len(a.ClientKeys), "client key") +
			", and its existing credentials stay valid."}, err
	},
	fields: func(*request, string) ([]field, error) { return []field{clientKeyNameField}, nil },
	run: func(v *request, id string, f formValues) (outcome, error) {
		return issueCredentialFile(v, f.text("name"), func(key *wire.NewClientKey) (wire.IssuedApplication, error) {
			return v.api.AddClientKey(v.ctx, id, wire.AddClientKeyRequest{ClientKey: *key})
		})
	},
}

// issueCredentialFile generates a client key, passes its public key to register, and shows the credential file with
// examples. The private key is only in the response.
func issueCredentialFile(
	v *request, keyName string, register func(*wire.NewClientKey) (wire.IssuedApplication, error),
) (outcome, error) {
	me, err := v.api.WhoAmI(v.ctx) // the cached response may predate a CA rotation
	if err != nil {
		return outcome{}, err
	}
	key, public, err := credentials.GenerateClientKey()
	if err != nil {
		return outcome{}, err
	}
	defer clear(key.PrivateKey)
	issued, err := register(&wire.NewClientKey{PublicKey: base64.StdEncoding.EncodeToString(public), Name: keyName})
	if err != nil {
		return outcome{}, err
	}
	a := &issued.Application
	content := credentials.App{
		AppID: a.ID, AppName: a.Name, Environment: a.Environment, AccessToken: issued.AccessToken,
		RefreshToken: issued.RefreshToken, Server: me.Server, Servers: issued.Servers, CA: me.CACertificates,
	}
	key.ID, key.Application, key.Tenant = issued.ClientKeyID, a.ID, a.TenantID
	content.ClientKey = key

	var encoded strings.Builder
	if err := credentials.Encode(&encoded, content); err != nil {
		return outcome{}, err
	}
	download := section{
		Title: "Credential file",
		Text: []string{
			"Download the file now and protect it like a password. It is not stored and is shown only once. " +
				"Its client key does not expire, and replicas can share the file read-only.",
			"The file trusts the appliance's certificates. If a proxy terminates TLS, set CRYPTOSERVE_CA to the proxy's CA.",
		},
		Code: &code{Label: content.FileName(), Text: encoded.String(), File: content.FileName()},
	}
	return outcome{
		sections: append([]section{download}, exampleSections(&issued, &content)...), returnURL: applicationURL(a.ID),
	}, nil
}

// The examples encrypt a value and print the ciphertext. File and context names need no escaping.
const (
	curlExample = `file={file}
jq -r .ca "$file" > cryptoserve-ca.pem
jq -r '"Authorization: Bearer " + .access_token' "$file" |
  curl -sS --cacert cryptoserve-ca.pem -H @- {url} \
    -d '{"context": "{context}", "plaintext": "aGVsbG8="}'`

	goExample = `package main

import (
	"context"
	"fmt"
	"log"

	"cryptoserve/api/sdk"
)

func main() {
	ctx := context.Background()
	app, err := sdk.Open(ctx, sdk.Config{TokenFile: "{file}"})
	if err != nil {
		log.Fatal(err)
	}
	ciphertext, err := app.EncryptText(ctx, "{context}", "hello")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(ciphertext)
}`

	pythonExample = `from cryptoserve_appliance import CryptoServe

crypto = CryptoServe(app_name={name}, token_file="{file}")
print(crypto.encrypt_string("hello", context="{context}"))`
)

// exampleSections shows how to encrypt with a credential file in the working directory.
func exampleSections(issued *wire.IssuedApplication, content *credentials.App) []section {
	var sections []section
	a, contextName := &issued.Application, "CONTEXT"
	granted := slices.IndexFunc(a.Grants, func(g wire.Grant) bool { return g.Encrypt })
	if granted >= 0 {
		contextName = a.Grants[granted].Context
	} else {
		sections = append(sections, section{Alerts: []alert{{
			Level: "notice", Lines: []string{"The examples need a context in which the application may encrypt."},
			Next: "Download the file, add a grant on the application's page, and replace CONTEXT with the context's name. " +
				"To use curl, also issue an opaque token on that page.",
		}}})
	}
	fill := strings.NewReplacer("{file}", content.FileName(), "{context}", contextName, "{name}", strconv.QuoteToASCII(a.Name),
		"{url}", interview.ShellQuote(content.Server+"/api/v1/crypto/encrypt")).Replace
	if issued.AccessToken != "" && granted >= 0 { // the token does not cover contexts that are granted later
		sections = append(sections, section{
			Title: "Encrypt with curl",
			Text: []string{"curl cannot sign with a client key, so this uses the file's access token, which expires " +
				timeCell(issued.ExpiresAt).Text + ". For a permanent script, issue an opaque token on the application's page."},
			Code: &code{Label: "Shell", Text: fill(curlExample)},
		})
	}
	return append(sections, section{
		Title: "Encrypt with Python",
		Text:  []string{"Install the SDK from a checkout of the source with “pip install CHECKOUT/api/python”."},
		Code:  &code{Label: "example.py", Text: fill(pythonExample)},
	}, section{
		Title: "Encrypt with Go",
		Text:  []string{"Add the SDK to your module with “go mod edit -replace cryptoserve=CHECKOUT” and “go mod tidy”."},
		Code:  &code{Label: "main.go", Text: fill(goExample)},
	})
}
