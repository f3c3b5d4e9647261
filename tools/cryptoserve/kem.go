package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"io"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

// secretOutputOptions selects the destinations of a secret and its ciphertext.
type secretOutputOptions struct{ secretOut, ciphertextOut string }

func (o *secretOutputOptions) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.secretOut, "secret-out", "", "write the secret, as it is, to a `file` (mode 0600) instead of standard output")
	cmd.Flags().StringVar(&o.ciphertextOut, "ciphertext-out", "", "write the ciphertext in base64 to a `file` instead of standard output")
}

// check validates the flags before a request is sent.
func (o *secretOutputOptions) check(a *app, cmd *cobra.Command) error {
	if a.output == outputJSON && (o.secretOut != "" || o.ciphertextOut != "") {
		return commandUsageError(cmd, "--output json goes to standard output: leave --secret-out and --ciphertext-out away")
	}
	if o.secretOut != "" && o.secretOut == o.ciphertextOut {
		return commandUsageError(cmd, "--secret-out and --ciphertext-out must name two files")
	}
	return nil
}

// writeSecretAndCiphertext requests a secret and its ciphertext and writes both. The ciphertext is written first,
// because the secret is of little use without it.
func writeSecretAndCiphertext[T any](
	ctx context.Context, a *app, o *secretOutputOptions, request func(*client.Client, context.Context) (T, error),
	parts func(T) (secret, ciphertext []byte, warnings []string),
) error {
	ciphertextSink, err := a.openSink(o.ciphertextOut)
	if err != nil {
		return err
	}
	defer ciphertextSink.Discard()
	secretSink, err := a.openSink(o.secretOut)
	if err != nil {
		return err
	}
	defer secretSink.Discard()
	answer, err := call(ctx, a, request)
	if err != nil {
		return err
	}
	secret, ciphertext, warnings := parts(answer)
	defer clear(secret)
	a.warn(warnings)
	if a.output == outputJSON {
		return a.show(&streamSink{out: a.stdout}, answer, nil)
	}
	line := base64.StdEncoding.EncodeToString(ciphertext) + "\n"
	if o.ciphertextOut == "" {
		line = "ciphertext  " + line
	}
	if err := a.show(ciphertextSink, answer, bytesWriter([]byte(line))); err != nil || secret == nil {
		return err
	}
	if o.secretOut != "" {
		return a.show(secretSink, answer, bytesWriter(secret))
	}
	return a.show(secretSink, answer, bytesWriter([]byte("secret      "+base64.StdEncoding.EncodeToString(secret)+"\n")))
}

func bytesWriter(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}

func (a *app) kemCommand() *cobra.Command {
	return groupCommand("kem", "Encapsulate and decapsulate shared secrets", []*cobra.Command{a.encapsulateCommand(), a.decapsulateCommand()})
}

func (a *app) encapsulateCommand() *cobra.Command {
	var o secretOutputOptions
	cmd := &cobra.Command{
		Use: "encapsulate KEY", Short: "Make a shared secret for the owner of a key",
		Long: ` of purpose kem, and the ciphertext that the
owner gets it back from.`,
		Example: "  cryptoserve kem encapsulate session --secret-out secret.bin --ciphertext-out secret.kem",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.check(a, cmd); err != nil {
				return err
			}
			return writeSecretAndCiphertext(cmd.Context(), a, &o, withArg((*client.Client).Encapsulate, args[0]), func(r wire.EncapsulateResponse) ([]byte, []byte, []string) {
				return r.SharedSecret, r.Ciphertext, r.Warnings
			})
		},
	}
	o.register(cmd)
	return cmd
}

func (a *app) decapsulateCommand() *cobra.Command {
	var o resultOption
	var req wire.DecapsulateRequest
	var binaryInput bool
	cmd := &cobra.Command{
		Use: "decapsulate KEY [FILE]", Short: "Get the shared secret of a ciphertext",
		Long: ` that was encapsulated for a key. FILE, or standard
input, holds it in base64, or with --raw-input itself. A ciphertext that was not made
for the key gives a random-looking secret and no error.`,
		Example: "  cryptoserve kem decapsulate session secret.kem --raw -o secret.bin",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if err := o.check(a, cmd); err != nil {
				return err
			}
			req.Key = args[0]
			if req.Ciphertext, err = a.readEncoded(cmd.Context(), argument(args, 1), "ciphertext", binaryInput); err != nil {
				return err
			}
			return callAndWrite(cmd.Context(), a, &o, withArg((*client.Client).Decapsulate, req), func(r wire.DecapsulateResponse) ([]byte, []string) {
				return r.SharedSecret, r.Warnings
			})
		},
	}
	o.register(cmd)
	cmd.Flags().BoolVar(&binaryInput, "raw-input", false, "the ciphertext is binary instead of base64")
	cmd.Flags().StringVar(&req.KeyID, "key-id", "", "`id` of the key version (default: the one that protects)")
	return cmd
}

func (a *app) agreeCommand() *cobra.Command {
	var o resultOption
	var req wire.AgreeRequest
	var salt, info bytesOption
	cmd := &cobra.Command{
		Use: "agree KEY PEERFILE", Short: "Agree on a key with a peer",
		Long: `: HKDF-SHA256 over the shared secret of a key of purpose agree
and the peer's public key. PEERFILE ("-" for standard input) holds that one as PEM, or
in base64 as the curve's standard has it.`,
		Example: "  cryptoserve agree exchange peer.pem --info session-17 --bytes 32 -o key.b64",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := cmp.Or(requireMinimum(cmd, "bytes", req.Bytes), o.check(a, cmd)); err != nil {
				return err
			}
			var peer []byte
			err := a.readRequestInput(cmd.Context(), args[1:], &peer, &salt, &info)
			if err != nil {
				return err
			}
			req.Key = args[0]
			if peer = userfile.PEM(peer); bytes.Contains(peer, []byte("-----BEGIN ")) {
				req.PeerPublicKeyPEM = string(peer)
			} else if req.PeerPublicKey, err = decodeText(peer); err != nil {
				return err
			}
			return callAndWrite(cmd.Context(), a, &o, withArg((*client.Client).Agree, req), func(r wire.AgreeResponse) ([]byte, []string) {
				return r.DerivedKey, r.Warnings
			})
		},
	}
	o.register(cmd)
	cmd.Flags().StringVar(&req.KeyID, "key-id", "", "`id` of the key version (default: the one that protects)")
	cmd.Flags().IntVar(&req.Bytes, "bytes", 0, "length of the key in `bytes` (default 32)")
	salt.register(cmd, &req.Salt, "salt", "salt", "")
	info.register(cmd, &req.Info, "info", "info", "")
	return cmd
}

func (a *app) datakeyCommand() *cobra.Command {
	var o secretOutputOptions
	var req wire.DataKeyRequest
	var aad bytesOption
	var wrapped bool
	cmd := &cobra.Command{
		Use: "datakey --context NAME", Short: "Make a random key, in clear and encrypted",
		Long: ` in a context. Encrypt your own data with the
clear key, keep the ciphertext beside it and forget the key; 'cryptoserve decrypt' gives
it back. With --wrapped only the ciphertext is given.`,
		Example: "  cryptoserve datakey --context general --secret-out key.bin --ciphertext-out key.enc",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.check(a, cmd); err != nil {
				return err
			}
			if wrapped && o.secretOut != "" {
				return commandUsageError(cmd, "--wrapped gives no secret: leave --secret-out away")
			}
			if err := aad.read(); err != nil {
				return err
			}
			request := (*client.Client).DataKey
			if wrapped {
				request = (*client.Client).WrappedDataKey
			}
			return writeSecretAndCiphertext(cmd.Context(), a, &o, withArg(request, req), func(r wire.DataKeyResponse) ([]byte, []byte, []string) {
				return r.Plaintext, r.Ciphertext, r.Warnings
			})
		},
	}
	o.register(cmd)
	flags := cmd.Flags()
	flags.StringVar(&req.Context, "context", "", "`name` of the context (required)")
	flags.IntVar(&req.Bytes, "bytes", 0, "length of the key in `bytes`: 16, 24, 32 or 64 (default 32)")
	flags.BoolVar(&wrapped, "wrapped", false, "give only the encrypted form")
	aad.register(cmd, &req.AssociatedData, "aad", "associated data", "; decrypt needs the same")
	markRequired(cmd, "context")
	return cmd
}

func (a *app) keyEncryptCommand() *cobra.Command {
	var req wire.KeyEncryptRequest
	var o resultOption
	var info, aad bytesOption
	cmd := &cobra.Command{
		Use: "encrypt NAME [FILE]", Short: "Encrypt to a key of purpose encrypt",
		Long: `Encrypt FILE, or standard input, to a key of purpose encrypt. The result is in the form of
the algorithm's standard (HPKE, ECIES or RSA-OAEP). Who has the public half can do the
same without the appliance.`,
		Example: "  cryptoserve key encrypt letters --info order-17 letter.txt -o letter.enc",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.check(a, cmd); err != nil {
				return err
			}
			req.Key = args[0]
			if err := a.readRequestInput(cmd.Context(), args[1:], &req.Plaintext, &info, &aad); err != nil {
				return err
			}
			return callAndWrite(cmd.Context(), a, &o, withArg((*client.Client).EncryptWithKey, req), func(r wire.KeyEncryptResponse) ([]byte, []string) {
				return r.Ciphertext, r.Warnings
			})
		},
	}
	o.register(cmd)
	info.register(cmd, &req.Info, "info", "info", " (HPKE and ECIES)")
	aad.register(cmd, &req.AssociatedData, "aad", "associated data", "")
	return cmd
}

func (a *app) keyDecryptCommand() *cobra.Command {
	var req wire.KeyDecryptRequest
	out := resultOption{raw: true}
	var raw bool
	var info, aad bytesOption
	cmd := &cobra.Command{
		Use: "decrypt NAME [FILE]", Short: "Decrypt what was encrypted to a key",
		Long: `Decrypt FILE, or standard input, which was encrypted to a key of purpose encrypt, here or
elsewhere. The input is base64, or with --raw the ciphertext itself; the result is the
plaintext, byte for byte.`,
		Example: "  cryptoserve key decrypt letters --info order-17 letter.enc",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			req.Key = args[0]
			if err := a.readRequestInput(cmd.Context(), args[1:], &req.Ciphertext, &info, &aad); err != nil {
				return err
			}
			if !raw {
				if req.Ciphertext, err = decodeText(req.Ciphertext); err != nil {
					return err
				}
			}
			return aad.explain(callAndWrite(cmd.Context(), a, &out, withArg((*client.Client).DecryptWithKey, req), func(r wire.KeyDecryptResponse) ([]byte, []string) {
				return r.Plaintext, r.Warnings
			}))
		},
	}
	out.registerOut(cmd)
	cmd.Flags().BoolVar(&raw, "raw", false, "the input is binary instead of base64")
	cmd.Flags().StringVar(&req.KeyID, "key-id", "", "`id` of the key version (default: try each, newest first)")
	info.register(cmd, &req.Info, "info", "info", " (HPKE and ECIES)")
	aad.register(cmd, &req.AssociatedData, "aad", "associated data", "")
	return cmd
}
