// Command backupreader decrypts a ciphertext with only a backup and the HSM:
//
//	backupreader -module LIBRARY -token LABEL -pin-file FILE [-associated-data TEXT] BACKUP <CIPHERTEXT >PLAINTEXT
//
// It shows that appliance/docs/reference/file-formats.md and the pages that it links to are enough to leave the
// appliance. It therefore imports no package of this module, and may use only what those pages say. If a system test
// fails here, change the manual first.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
)

type options struct {
	module, token, pinFile string
	associatedData         string
	backup                 string
}

func main() {
	var o options
	flag.StringVar(&o.module, "module", "", "`path` to the PKCS#11 module")
	flag.StringVar(&o.token, "token", "cryptoserve", "`label` of the PKCS#11 token")
	flag.StringVar(&o.pinFile, "pin-file", "", "`file` with the user PIN")
	flag.StringVar(&o.associatedData, "associated-data", "", "the associated data of the encryption, as `text`")
	flag.Parse()

	if o.module == "" || o.pinFile == "" || flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: backupreader -module LIBRARY -pin-file FILE [FLAG...] BACKUP <CIPHERTEXT")
		flag.PrintDefaults()
		os.Exit(2)
	}
	o.backup = flag.Arg(0)

	if err := run(o); err != nil {
		fmt.Fprintln(os.Stderr, "backupreader:", err)
		os.Exit(1)
	}
}

func run(o options) (err error) {
	pin, err := os.ReadFile(o.pinFile)
	if err != nil {
		return err
	}

	device, err := openHSM(o.module, o.token, string(bytes.TrimRight(pin, "\r\n")))
	if err != nil {
		return fmt.Errorf("open the HSM: %w", err)
	}
	defer func() { err = errors.Join(err, device.module.Finalize()) }()

	file, err := os.ReadFile(o.backup)
	if err != nil {
		return err
	}

	items, err := decryptBackup(device, file)
	if err != nil {
		return fmt.Errorf("read %s: %w", o.backup, err)
	}

	ciphertext, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}

	plaintext, err := decrypt(device, items, ciphertext, []byte(o.associatedData))
	if err != nil {
		return fmt.Errorf("decrypt: %w", err)
	}

	_, err = os.Stdout.Write(plaintext)
	return err
}
