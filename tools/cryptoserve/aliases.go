package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/appliance/cmd/cmdutil"
)

// aliases maps a command's name or path to its other names. A path takes precedence. An alias must never sound milder
// than its command, so "destroy" has none, and "settings set", which replaces all settings, is not "update".
var aliases = map[string]string{
	"algorithms":  "algorithm",
	"app":         "apps application applications",
	"application": "app",
	"approval":    "approvals",
	"backup":      "backups",
	"certificate": "certificates cert certs",
	"client-key":  "client-keys",
	"clients":     "client",
	"context":     "contexts",
	"credential":  "credentials",
	"datakey":     "data-key",
	"hold":        "holds",
	"incident":    "incidents",
	"invitation":  "invitations",
	"issuer":      "issuers",
	"key":         "keys",
	"members":     "nodes node list ls",
	"node":        "nodes",
	"object":      "objects",
	"passkey":     "passkeys",
	"person":      "user",
	"policy":      "policies",
	"role":        "roles",
	"secret":      "secrets",
	"session":     "sessions",
	"settings":    "setting",
	"store":       "stores",
	"stores":      "store",
	"tenant":      "tenants",
	"user":        "users",

	"add":      "create new",
	"change":   "update edit set",
	"create":   "add new",
	"delete":   "remove rm",
	"deny":     "reject",
	"drop":     "revoke delete remove rm",
	"end":      "revoke delete remove rm",
	"finalise": "finalize",
	"list":     "ls",
	"reject":   "deny",
	"remove":   "delete rm",
	"show":     "get describe",
	"update":   "change edit set",

	"app token revoke":       "delete remove rm",
	"audit hold set":         "create add",
	"audit search":           "list ls",
	"cluster remove":         "", // "cluster delete" would name the wrong object
	"cluster settings set":   "update",
	"cluster status":         "show get describe",
	"secret set":             "update",
	"user credential revoke": "delete remove rm",
}

// nounLists are the commands that print a list but are named by a noun. They accept "list" or "ls" after it.
var nounLists = []string{
	"algorithms", "cluster hsm-keys", "cluster invitations", "cluster joins", "cluster members", "key imports",
	"key stores", "key versions", "kmip clients",
}

func addAliases(root *cobra.Command) {
	cmdutil.Walk(root, func(cmd *cobra.Command) {
		names, ok := aliases[commandName(cmd)]
		if !ok {
			names = aliases[cmd.Name()]
		}
		cmd.Aliases = strings.Fields(names)
		if cmd.Name() == "destroy" {
			cmd.SuggestFor = []string{"delete", "remove", "rm"}
		}
		if check := cmd.Args; slices.Contains(nounLists, commandName(cmd)) {
			cmd.Args = func(cmd *cobra.Command, args []string) error {
				if len(args) > 0 && (args[0] == "list" || args[0] == "ls") {
					args = args[1:]
				}
				return check(cmd, args)
			}
		}
	})
}

// addNodeCommand adds the "node" group, which repeats some cluster commands. It is not an alias of "cluster", because
// "node shutdown" would then stop every node.
func addNodeCommand(root *cobra.Command) {
	cluster := subcommand(root, "cluster")
	repeat := func(name, use string) *cobra.Command {
		original := subcommand(cluster, name)
		cmd := &cobra.Command{
			Use: use, Short: original.Short, Long: "See '" + original.CommandPath() + " --help'.",
			Example: original.Example, RunE: original.RunE,
		}
		cmd.Flags().AddFlagSet(original.Flags())
		return cmd
	}
	node := groupCommand("node", "Shortcuts for the cluster commands that manage nodes", []*cobra.Command{
		repeat("members", "list"), repeat("status", "status"), repeat("remove", "remove NODE --yes"),
		repeat("restart", "restart NODE..."), // without NODE, it would restart every node
	})
	completeCommand(node)
	node.GroupID = cluster.GroupID
	root.AddCommand(node)
}

// subcommand returns the child of cmd that has the given name or alias, or nil.
func subcommand(cmd *cobra.Command, name string) *cobra.Command {
	for _, sub := range cmd.Commands() {
		if sub.Name() == name || sub.HasAlias(name) {
			return sub
		}
	}
	return nil
}
