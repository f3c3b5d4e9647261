package interview

import (
	"strings"
	"unicode"
)

// JoinMethods explains the placeholder METHOD of a JoinCommand.
const JoinMethods = "METHOD is shared if the node uses the other nodes' HSM partition, preloaded if you copied the " +
	"master keys to its HSM, or wrap for an empty HSM that supports key transfer, such as softhsm"

// JoinCommand returns the command that joins a host, with placeholders for its name, its HSM and the join method. Root
// pastes it into a shell, so it omits a backup directory that would not be displayed as it is.
func JoinCommand(code, backupDir string) string {
	command := "cryptoserve join " + ShellQuote(code) + " --name NAME --hsm MODULE --method METHOD"
	if backupDir == "" || strings.ContainsFunc(backupDir, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return command
	}
	return command + " --backup-dir " + ShellQuote(backupDir)
}

// ShellQuote quotes s for a POSIX shell if necessary.
func ShellQuote(s string) string {
	safe := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("-_./:@", r)
	}
	if s != "" && strings.IndexFunc(s, func(r rune) bool { return !safe(r) }) < 0 {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
