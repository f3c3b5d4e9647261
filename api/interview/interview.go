// Package interview defines the initial setup questions, shared by the CLI and the browser setup page.
package interview

import (
	"cmp"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"cryptoserve/api/wire"
)

// Question is one initial setup prompt.
type Question struct {
	Field       string // field name used in validation errors
	Name        string
	Consequence string // help text
	Default     string // empty if an answer is required
	// Choices lists the allowed or suggested answers. It is nil for free text.
	Choices []string
	// Optional is true if a node that joins a cluster works without an answer.
	Optional   bool
	configKeys []string // skip the question if the configuration file sets any of these
	set        func(in *wire.FirstRun, text string)
}

// Custodians identifies the setup question about recovery share custodians; it is that question's Field value. The
// answer is one of the listed choices or, to reuse existing shares, the contents of their ceremony.pem file.
const Custodians = "custodians"

// Questions returns the questions for the first node of a new cluster.
func Questions(p wire.SetupPlace) []Question {
	questions := append([]Question{
		{
			Field: "owners", Name: "Owners", Consequence: "Comma-separated names of the users who manage the " +
				"appliance. Dual control requires at least two.",
			set: func(in *wire.FirstRun, text string) {
				in.Owners = nil
				for name := range strings.SplitSeq(text, ",") {
					in.Owners = append(in.Owners, strings.TrimSpace(name))
				}
			},
		},
		{
			Field: Custodians, Name: "Custodians", Default: "3 of 5", Choices: []string{"3 of 5", "2 of 3", wire.NoCustodians},
			Consequence: "'3 of 5' creates recovery shares for five custodians; any three can recover the keys if " +
				"all HSMs are lost. To use existing shares, provide their ceremony.pem. " +
				"If you answer '" + wire.NoCustodians + "', losing all HSMs means losing all data. " +
				"Most hardware HSMs do not allow adding custodians later.",
			set: func(in *wire.FirstRun, text string) { in.Custodians = text },
		},
	}, Settings(p)...)
	return append(questions, Question{
		Field: "dual_control", Name: "Dual control", Default: "enabled", Choices: []string{"enabled", "disabled"},
		Consequence: "'enabled' records the owners as approvers. Once there are two, joins, restores and cluster " +
			"settings need both. With 'disabled', approvers are inferred from who invited whom.",
		set: func(in *wire.FirstRun, text string) { in.DualControl = text },
	})
}

// Settings returns the questions for any new node, omitting settings that are already in its configuration file.
func Settings(p wire.SetupPlace) []Question {
	localBackups := filepath.Join(p.DataDir, "backups")

	return slices.DeleteFunc([]Question{
		{
			Field: "config.cluster.name", Name: "Node name", Consequence: "Identifies this node in the console and CLI.", Default: p.Host,
			configKeys: []string{"cluster.name"}, set: configSetter("cluster.name"),
		},
		{
			Field: "config.cluster", Name: "Cluster address",
			Consequence: "The address that other nodes use to reach this node. Enter 'none' for a standalone node.",
			Default:     net.JoinHostPort(cmp.Or(p.Address, p.Host), "8444"), configKeys: []string{"cluster.listen", "cluster.advertise"},
			set: func(in *wire.FirstRun, text string) {
				if text == "none" {
					text = ""
				}
				configSetter("cluster.advertise")(in, text)
				if text != "" {
					text = "0.0.0.0:" + text[strings.LastIndex(text, ":")+1:]
				}
				configSetter("cluster.listen")(in, text)
			},
		},
		namesQuestion(p),
		{
			Field: "config.hsm", Name: "HSM",
			Consequence: "Path of your HSM's PKCS#11 module. The node reads the PIN from /etc/credstore or from " +
				"the file set in hsm.pin_file. 'softhsm' uses a software HSM: anyone who copies the disk can " +
				"obtain the keys.",
			Default: "softhsm", configKeys: []string{"hsm.module", "hsm.softhsm_dir"},
			set: func(in *wire.FirstRun, text string) {
				if in.Config["hsm"] = map[string]any{"softhsm_dir": filepath.Join(p.DataDir, "token")}; text != "softhsm" {
					in.Config["hsm"] = map[string]any{"module": text, "token_label": "cryptoserve"}
				}
			},
		},
		{
			Field: "config.fips", Name: "FIPS mode", Optional: true,
			Consequence: "Choose 'disabled', 'preferred' (the appliance selects FIPS-approved algorithms by default) " +
				"or 'enabled' (only approved algorithms are allowed).",
			Default: "disabled", Choices: []string{"disabled", "preferred", "enabled"}, configKeys: []string{"fips.mode"}, set: configSetter("fips.mode"),
		},
		{
			Field: Backup, Name: "Backup directory", Consequence: "Backups on a local disk are lost if this host is lost.",
			Default: localBackups, Optional: true, configKeys: []string{"backup.targets"},
			set: func(in *wire.FirstRun, text string) {
				name := wire.ShareTarget
				if filepath.Clean(text) == localBackups {
					name = wire.LocalTarget
				}
				SetBackupTarget(in.Config, name, text)
			},
		},
	}, func(q Question) bool {
		if q.Field == Names && len(p.Names) == 0 {
			return true
		}
		return slices.ContainsFunc(q.configKeys, func(name string) bool { return slices.Contains(p.Said, name) })
	})
}

// Backup is the Field of the question for the backup directory.
const Backup = "config.backup"

// SetBackupTarget makes a directory the only backup target in a node's settings.
func SetBackupTarget(config map[string]any, name, directory string) {
	config["backup"] = map[string]any{"targets": []any{map[string]any{"name": name, "directory": directory}}}
}

// New returns an empty setup request.
func New() wire.FirstRun { return wire.FirstRun{Version: 1, Config: map[string]any{}} }

// Apply stores the answer text in the setup request.
func (q *Question) Apply(in *wire.FirstRun, text string) { q.set(in, text) }

// configSetter returns a function that stores an answer under a configuration key such as "hsm.pin_file". An empty
// answer removes the key.
func configSetter(name string) func(*wire.FirstRun, string) {
	return func(in *wire.FirstRun, text string) {
		place, path := in.Config, strings.Split(name, ".")
		for _, part := range path[:len(path)-1] {
			if _, ok := place[part].(map[string]any); !ok {
				place[part] = map[string]any{}
			}
			place = place[part].(map[string]any)
		}
		if delete(place, path[len(path)-1]); text != "" {
			place[path[len(path)-1]] = text
		}
	}
}

// QuestionFor returns the question to ask again when the server rejects a field of the setup request. It picks the
// question whose Field value is the longest prefix of the rejected field's name, or nil if none matches.
func QuestionFor(questions []Question, field string) *Question {
	var best *Question
	for i := range questions {
		if q := &questions[i]; strings.HasPrefix(field, q.Field) && (best == nil || len(q.Field) > len(best.Field)) {
			best = q
		}
	}
	return best
}

// RejectedQuestions returns the questions that correspond to the rejected fields.
func RejectedQuestions(questions []Question, fields []wire.ProblemField) (again []Question) {
	wanted := map[*Question]bool{}
	for _, f := range fields {
		wanted[QuestionFor(questions, f.Field)] = true
	}
	for i := range questions {
		if wanted[&questions[i]] {
			again = append(again, questions[i])
		}
	}
	return again
}

// requiredText matches the configuration keys that cannot be left empty, and the entries of lists.
var requiredText = regexp.MustCompile(`\]$|\]\.(name|token|client_id|s3\.bucket|s3\.access_key)$`)

// NullIsText returns a function that reports whether an unquoted null or ~ is the literal value of a configuration key.
// That is so for the names that a setting requires. An optional setting stays unset instead, because templating tools
// write null for an undefined variable. The prefix is the path of the settings within their document, and the "has"
// argument reports whether the document sets a key.
func NullIsText(has func(key string) bool, prefix string) func(key string) bool {
	return func(key string) bool {
		if key == prefix+"hsm.token_label" {
			return !has(prefix+"hsm.token_serial") && !has(prefix+"hsm.slot")
		}
		return requiredText.MatchString(key)
	}
}
