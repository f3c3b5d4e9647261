package main

import (
	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// movesLookups is the --force condition of the commands that give a key a new version.
const movesLookups = "a new key version changes the HMACs or convergent ciphertexts that applications look up"

func (a *app) contextRotateCommand() *cobra.Command {
	var request wire.RotateRequest
	cmd := &cobra.Command{
		Use: "rotate NAME", Short: "Rotate a context's key",
		Long: `Create a new active key version for a context. Existing ciphertexts can still be
decrypted; 'cryptoserve rewrap' re-encrypts them under the new version. If the key serves
lookups, the command fails with exit code 5 unless it is forced.`,
		Example: "  cryptoserve context rotate user-pii",
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := call(cmd.Context(), a, withArgs((*client.Client).RotateWith, args[0], request))
			if err != nil {
				return err
			}

			view := table{{"context", r.Context}, {"version", r.Version}, {"key id", r.KeyID}, {"previous key id", r.Previous}}
			return a.print(r, view.addIfSet("its message keys expire", r.MessageKeysExpireAt))
		},
	}
	addForceFlag(cmd, &request.Force, movesLookups)
	return cmd
}

func (a *app) keyRotateCommand() *cobra.Command {
	var request wire.RotateRequest
	cmd := &cobra.Command{
		Use: "rotate NAME", Short: "Rotate a named key",
		Long: `Create a new active version of a named key. Older versions can still verify and decrypt. To
rotate an adopted key, use 'cryptoserve key adopt' with the same name and a new key pair.
A certified version keeps signing until you run 'key withdraw'. If the key serves lookups,
the command fails with exit code 5 unless it is forced.`,
		Example: "  cryptoserve key rotate invoices",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.printNewVersion(call(cmd.Context(), a, withArgs((*client.Client).RotateKeyWith, args[0], request)))
		},
	}
	addForceFlag(cmd, &request.Force, movesLookups)
	return cmd
}
