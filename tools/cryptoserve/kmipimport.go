package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// kmipMaterialBytes is the server's size limit for the body of an import.
const kmipMaterialBytes = 1 << 20

func (a *app) kmipObjectImportCommand() *cobra.Command {
	var in wire.ImportKMIPObjectRequest
	var encoding keyEncoding
	cmd := &cobra.Command{
		Use: "import ID FILE --store STORE", Short: "Import a key from another KMIP server under its ID",
		Long: `Import a key from FILE ("-" for standard input), so that clients find it under the ID that
it had on another server. The type is symmetric-key, secret-data, private-key or public-key.
FILE contains the raw bytes, or a private or public key in DER. Text needs --encoding.

The import fails if an object of the tenant has the ID, or had it and was destroyed.`,
		Example: `  cryptoserve kmip object import 17 key.bin --store db-1 --algorithm AES --bits 256
  cryptoserve kmip object import 18 seed.bin --store mongo --type secret-data --name orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			data, err := a.read(cmd.Context(), args[1], kmipMaterialBytes)
			defer clear(data)
			if guess := guessEncoding(data); guess != "" && encoding == "" { // a wrong key cannot be replaced
				return commandUsageError(cmd, "the key file looks like %[1]s text; add --encoding %[1]s to decode "+
					"it, or --encoding raw to use its exact bytes", guess)
			}
			if err == nil {
				in.Material, err = encoding.decode(data)
			}
			if err != nil {
				return fmt.Errorf("failed to read the key from %s: %w", inputName(args[1]), err)
			}
			defer clear(in.Material)
			return callAndPrint(cmd.Context(), a, withArgs((*client.Client).ImportKMIPObject, args[0], in), kmipObjectView)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&in.Store, "store", "", "`name` of the clients' KMIP store (required)")
	flags.StringVar(&in.Type, "type", "symmetric-key", "object `type`")
	flags.StringVar(&in.Algorithm, "algorithm", "", "`name` such as AES, HMAC-SHA256, RSA or EC")
	flags.Uint32Var(&in.Bits, "bits", 0, "cryptographic `length`; required for a symmetric key")
	flags.BoolVar(&in.Opaque, "opaque", false, "use the key format Opaque")
	flags.StringVar(&in.State, "state", "active", "`state`: active, pre-active or deactivated")
	flags.StringArrayVar(&in.Names, "name", nil, "`name` by which clients locate the object; repeatable")
	encoding.register(cmd)
	markRequired(cmd, "store")
	return cmd
}
