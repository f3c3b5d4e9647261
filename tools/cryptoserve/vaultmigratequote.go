package main

import (
	"fmt"
	"strings"

	"cryptoserve/api/interview"
)

// reportArgument quotes an argument of a command in the report. It escapes unprintable characters, because the text
// omits them, and the command would then name another secret.
func reportArgument(s string) string {
	if stripControlChars(s) == s {
		return interview.ShellQuote(s)
	}

	// Octal escapes work in every locale, and cannot end the quotation in a shell that lacks $'...'.
	var escaped strings.Builder
	for _, b := range []byte(s) {
		printable := b >= ' ' && b <= '~'
		if printable && b != '\'' && b != '\\' {
			escaped.WriteByte(b)
		} else {
			fmt.Fprintf(&escaped, `\%03o`, b)
		}
	}
	return "$'" + escaped.String() + "'"
}

// misreadByVault reports whether Vault's CLI would take a path for a flag, or trim it to another path.
func misreadByVault(path string) bool {
	return strings.HasPrefix(path, "-") || strings.TrimSpace(path) != path
}

// vaultPath returns the argument with which Vault's CLI addresses exactly the given path.
func vaultPath(path string) string {
	if misreadByVault(path) {
		path = "/" + path + "/" // Vault's CLI trims these instead
	}
	return reportArgument(path)
}

// vaultWriteCommand returns the start of a command that writes to the source.
func vaultWriteCommand(path string) string { return "vault write " + vaultPath(path) }

// applianceCommand returns the start of a Vault command for the appliance. The reader's VAULT_ADDR names the source,
// where the same command could destroy data, so a placeholder makes it fail if it is pasted unchanged. An
// agent's address would override the placeholder.
func applianceCommand(verb, path string) string {
	return "env -u VAULT_AGENT_ADDR vault " + verb + " -address=APPLIANCE_URL " + vaultPath(path)
}

func undeleteCommand(mount sourceMount, path string, versions []uint32) string {
	numbers := commaSeparated(versions)
	if misreadByVault(path) {
		return vaultWriteCommand(mount.Path+"undelete/"+path) + " versions=" + numbers
	}
	return fmt.Sprintf("vault kv undelete -mount=%s -versions=%s %s", reportArgument(mount.name()), numbers, reportArgument(path))
}
