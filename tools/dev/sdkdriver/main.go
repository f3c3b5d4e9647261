// Command sdkdriver passes its standard input to every encrypting or decrypting method of the Go SDK, for the Python
// SDK's test of all writers against all readers:
//
//	sdkdriver write|read CONTEXT ASSOCIATED_DATA
//
// It prints a JSON object that maps each method to its output in base64. It takes the server and credentials from the
// environment, as sdk.Open does.
package main

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"cryptoserve/api/sdk"
	"cryptoserve/api/sdk/sqlcolumn"
)

func main() {
	if err := run(context.Background(), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "sdkdriver:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) != 3 || args[0] != "write" && args[0] != "read" {
		return errors.New("usage: sdkdriver write|read CONTEXT ASSOCIATED_DATA")
	}
	input, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	app, err := sdk.Open(ctx, sdk.Config{})
	if err != nil {
		return err
	}
	name, associated := args[1], []byte(args[2])
	column, err := sqlcolumn.New(app, sqlcolumn.Config{Context: name, Table: "t", Name: "c", AssociatedData: associated})
	if err != nil {
		return err
	}
	outputs := map[string][]byte{}
	var failures error
	record := func(method string) func([]byte, error) {
		return func(output []byte, err error) {
			if outputs[method] = output; err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s: %w", method, err))
			}
		}
	}
	bind, items, values := sdk.Bind(associated), []sdk.Item{{Data: input}}, []sql.NullString{{String: string(input), Valid: true}}
	stream := func(method func(context.Context, string, io.Writer, io.Reader, ...sdk.Option) error, src io.Reader) ([]byte, error) {
		var out bytes.Buffer
		err := method(ctx, name, &out, src, bind)
		return out.Bytes(), err
	}
	if args[0] == "write" {
		record("Encrypt")(app.Encrypt(ctx, name, input, bind))
		record("Seal")(app.Seal(ctx, name, input, bind))
		record("EncryptText")(fromText(app.EncryptText(ctx, name, string(input), bind)))
		record("EncryptBatch")(fromBatch(app.EncryptBatch(ctx, name, items, bind)))
		record("EncryptStream")(stream(app.EncryptStream, bytes.NewReader(input)))
		record("EncryptAll")(fromColumn(column.EncryptAll(ctx, values)))
	} else {
		record("Decrypt")(app.Decrypt(ctx, name, input, bind))
		record("Open")(app.Open(ctx, name, input, bind))
		record("DecryptText")(fromText(app.DecryptText(ctx, name, string(input), bind)))
		record("DecryptBatch")(fromBatch(app.DecryptBatch(ctx, name, items, bind)))
		record("DecryptStream")(stream(app.DecryptStream, bytes.NewReader(input)))
		record("DecryptStream from a pipe")(stream(app.DecryptStream, io.MultiReader(bytes.NewReader(input))))
		record("Rewrap")(app.Rewrap(ctx, name, input, bind))
		record("RewrapBatch")(fromBatch(app.RewrapBatch(ctx, name, items, bind)))
		if bytes.HasPrefix(input, []byte("ENC:")) { // a column rejects any other value as plaintext
			record("DecryptAll")(fromColumn(column.DecryptAll(ctx, values)))
		}
	}
	return errors.Join(failures, json.NewEncoder(os.Stdout).Encode(outputs))
}

func fromText(text string, err error) ([]byte, error) { return []byte(text), err }

func fromBatch(results []sdk.Result, err error) ([]byte, error) {
	return results[0].Data, cmp.Or(err, results[0].Err)
}

func fromColumn(values []sql.NullString, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return []byte(values[0].String), nil
}
