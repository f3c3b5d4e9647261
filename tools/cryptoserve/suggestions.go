package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/appliance/cmd/cmdutil"
)

// intents lists commands that users expect, with the ones that come closest, where spelling would mislead. An empty
// list means that there is none.
var intents = []struct {
	group, words string
	commands     []string
}{
	{"app", "invite login", []string{"app token create", "app bind"}},
	{"audit hold", "change edit update", []string{"audit hold set"}},
	{"backup", "check test validate verify", []string{"backup rehearse"}},
	{"backup", "export", []string{"backup download"}},
	{"backup", "import", []string{"backup restore"}},
	{"backup", "status", []string{"backup list"}},
	{"cluster", "add create", []string{"cluster invite", "init"}},
	{"issuer", "change edit rotate update", []string{"issuer set-keys"}},
	{"key", "backup download export", []string{"key public", "backup create"}},
	{"key", "change edit set update", []string{"key rotation", "key minimum-version"}},
	{"key", "status", []string{"key show"}},
	{"kmip", "add create", []string{"kmip enroll"}},
	{"node", "add create invite join new", []string{"cluster invite", "join"}},
	{"role", "add assign grant", []string{"user roles"}},
	{"secret", "export put read write", nil}, // values go through the Vault-compatible API
	{"secret", "import", []string{"vault import"}},
	{"settings", "change edit update", []string{"settings set"}},
	{"tenant", "change edit set update", []string{"settings set"}},
	{"user", "change edit set update", []string{"user roles", "user reset-password"}},
	{"user", "invite", []string{"invitation create"}},
}

// suggestCommands returns what the user may have meant by args, which name no subcommand of cmd.
func suggestCommands(cmd *cobra.Command, args []string) (near []string) {
	word := args[0]
	for _, intent := range intents {
		if intent.group == commandName(cmd) && slices.Contains(strings.Fields(intent.words), word) {
			for _, path := range intent.commands {
				near = append(near, "'"+cmd.Root().Name()+" "+path+"'")
			}
			return near
		}
	}
	if len(args) > 1 { // the first two words may be in the other order
		verb := word
		if verb == "get" && len(args) == 2 && args[1] != "settings" {
			verb = "list" // as in kubectl
		}
		if group := subcommand(cmd, args[1]); group != nil && subcommand(group, verb) != nil {
			return []string{"'" + subcommand(group, verb).CommandPath() + "'"}
		}
	}
	if list := subcommand(cmd, "list"); list != nil && slices.Contains([]string{"show", "get", "describe"}, word) {
		return []string{"'" + list.CommandPath() + "'"}
	}
	return similarCommands(cmd, word)
}

// similarCommands returns the subcommands of cmd that resemble word, and the commands of that name at the top or below
// cmd. One in another group would act on another kind of object.
func similarCommands(cmd *cobra.Command, word string) []string {
	var elsewhere []string
	cmdutil.Walk(cmd.Root(), func(group *cobra.Command) {
		sub := subcommand(group, word)
		if sub == nil {
			return
		}
		cmd.SuggestionsMinimumDistance = 0 // a real word is no typo: "export" does not mean "import"
		if !group.HasParent() || strings.HasPrefix(group.CommandPath(), cmd.CommandPath()+" ") {
			elsewhere = append(elsewhere, "'"+sub.CommandPath()+"'")
		}
	})
	if len(elsewhere) > 3 { // a common verb identifies nothing
		elsewhere = nil
	}
	return append(cmd.SuggestionsFor(word), elsewhere...)
}
