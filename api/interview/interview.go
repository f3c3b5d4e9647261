// Package interview has the questions of a first run, which the command line asks one after the other and the browser on one page.
package interview

import (
	"path/filepath"
	"slices"
	"strings"

	"cryptoserve/api/wire"
)

// Question is one answer of a first run, as people give it.
type Question struct {
	Field       string // how a refusal names it
	Name        string
	Consequence string // of the choice
	Default     string // what no answer means; empty for a question that needs one
	// Choices are all answers that there are, or the usual ones; nil for any text.
	Choices    []string
	configKeys []string // settings of the configuration file with which nobody needs to ask
	set        func(in *wire.FirstRun, text string)
}

// Custodians is the question whose answer can also be the text of a ceremony.pem.
const Custodians = "custodians"

// Questions returns what is to be asked about a node that makes a cluster.
func Questions(p wire.SetupPlace) []Question {
	return append([]Question{
		{
			Field: "owners", Name: "Owners", Consequence: "They manage the appliance. Write names with commas between; with one alone nobody can approve.",
			set: func(in *wire.FirstRun, text string) {
				in.Owners = nil
				for name := range strings.SplitSeq(text, ",") {
					in.Owners = append(in.Owners, strings.TrimSpace(name))
				}
			},
		},
		{
			Field: Custodians, Name: "Custodians", Default: "3 of 5", Choices: []string{"3 of 5", "2 of 3", wire.NoCustodians},
			Consequence: "'3 of 5' makes papers for five people, any three of whom can bring the keys back when every token is lost. Or give the " +
				"ceremony.pem of shares that there are. With '" + wire.NoCustodians + "' whoever loses all tokens loses all data.",
			set: func(in *wire.FirstRun, text string) { in.Custodians = text },
		},
	}, Settings(p)...)
}

// Settings returns what is to be asked about any new node: the settings that its configuration file does not have.
func Settings(p wire.SetupPlace) []Question {
	return slices.DeleteFunc([]Question{
		{
			Field: "config.cluster.name", Name: "Name of this node", Consequence: "People see it in lists.", Default: p.Host,
			configKeys: []string{"cluster.name"}, set: configSetter("cluster.name"),
		},
		{
			Field: "config.cluster", Name: "Address for other nodes",
			Consequence: "They reach this one there, and can join. 'none' keeps it alone.",
			Default:     p.Host + ":8444", configKeys: []string{"cluster.listen", "cluster.advertise"},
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
		{
			Field: "config.hsm", Name: "Token",
			Consequence: "The PKCS#11 module of your HSM, which holds the keys; the node finds its PIN in /etc/credstore or in the file that hsm.pin_file of its " +
				"configuration names. 'softhsm' makes a token in software: whoever copies the disk has the keys.",
			Default: "softhsm", configKeys: []string{"hsm.module", "hsm.softhsm_dir"},
			set: func(in *wire.FirstRun, text string) {
				if in.Config["hsm"] = map[string]any{"softhsm_dir": filepath.Join(p.DataDir, "token")}; text != "softhsm" {
					in.Config["hsm"] = map[string]any{"module": text, "token_label": "cryptoserve"}
				}
			},
		},
		{
			Field: "config.fips", Name: "FIPS mode",
			Consequence: "disabled, preferred (approved algorithms wherever the appliance chooses) or enabled (no others at all).",
			Default:     "disabled", Choices: []string{"disabled", "preferred", "enabled"}, configKeys: []string{"fips.mode"}, set: configSetter("fips.mode"),
		},
		{
			Field: "config.backup", Name: "Directory for backups", Consequence: "One on this machine is lost with it.",
			Default: filepath.Join(p.DataDir, "backups"), configKeys: []string{"backup.targets"},
			set: func(in *wire.FirstRun, text string) {
				in.Config["backup"] = map[string]any{"targets": []any{map[string]any{"name": "first", "directory": text}}}
			},
		},
	}, func(q Question) bool {
		return slices.ContainsFunc(q.configKeys, func(name string) bool { return slices.Contains(p.Said, name) })
	})
}

// New returns a first run without answers.
func New() wire.FirstRun { return wire.FirstRun{Version: 1, Config: map[string]any{}} }

// Apply puts an answer into in.
func (q *Question) Apply(in *wire.FirstRun, text string) { q.set(in, text) }

// configSetter returns what keeps an answer as a setting of the node, such as "hsm.pin_file". An empty one is left out.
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

// QuestionFor returns the question that a refused answer belongs to, the narrowest, or nil.
func QuestionFor(questions []Question, field string) *Question {
	var best *Question
	for i := range questions {
		if q := &questions[i]; strings.HasPrefix(field, q.Field) && (best == nil || len(q.Field) > len(best.Field)) {
			best = q
		}
	}
	return best
}

// RejectedQuestions returns the questions whose answers are among the fields of a refusal.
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
