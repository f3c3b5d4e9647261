package main

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/appliance/cmd/cmdtest"
	"cryptoserve/engine/access/impact"
	"cryptoserve/tools/dev/testenv"
)

// TestEveryCommandIsDocumented keeps the help complete when a command is added.
func TestEveryCommandIsDocumented(t *testing.T) {
	testenv.Convention(t)
	a := &app{}
	count := 0
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		count++
		path := cmd.CommandPath()
		if cmd.Short == "" || cmd.Long == "" || cmd.Example == "" || cmd.Args == nil {
			t.Errorf("%s lacks a Short, Long, Example or Args", path)
		}
		if !strings.Contains(cmd.Example, "cryptoserve") || strings.HasSuffix(cmd.Short, ".") {
			t.Errorf("%s: the example does not call the program, or the short text ends with a full stop", path)
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(a.root())
	cmdtest.CheckHelp(t, a.root())
	if count < 40 {
		t.Errorf("only %d commands were looked at", count)
	}
}

func TestCLIReference(t *testing.T) {
	testenv.Generator(t)
	cmdtest.CheckReference(t, "../../appliance/docs/reference/cli.md", (&app{}).root())
}

// TestProgressBar checks that the progress bar never fails a write, even beyond the expected size.
func TestProgressBar(t *testing.T) {
	for name, size := range map[string]int64{"known": 100, "unknown": -1, "empty": 0} {
		var screen bytes.Buffer
		m := progressBarOn(&screen, "encrypting", size)
		for range 10 {
			if n, err := m.Write(make([]byte, 25)); n != 25 || err != nil {
				t.Errorf("%s: got %d, %v, want 25 bytes written", name, n, err)
			}
		}
		m.finish()
		shown := screen.Len()
		if size < 0 { // check that drawing has stopped
			time.Sleep(250 * time.Millisecond)
		}
		if screen.Len() != shown {
			t.Errorf("%s: the bar went on after its end", name)
		}
		if size != 0 && !strings.Contains(screen.String(), "encrypting") {
			t.Errorf("%s: nothing was shown: %q", name, screen.String())
		}
	}
	var none progressBar
	if n, err := none.Write(make([]byte, 3)); n != 3 || err != nil {
		t.Errorf("without a bar: %d, %v", n, err)
	}
	none.finish()
	if isTerminal(&bytes.Buffer{}) {
		t.Error("a buffer is no terminal")
	}
}

// TestDestructiveCommandsAskForConfirmation checks that each destructive operation has a command that shows its plan
// first.
func TestDestructiveCommandsAskForConfirmation(t *testing.T) {
	announced := map[string]bool{
		"backup.restore": true, // requires --confirm and shows the plan on a terminal
		"node.restart":   true, // like node.upgrade
		"node.upgrade":   true, // its plan changes while it waits until the node can restart
	}
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for act := range strings.FieldsSeq(cmd.Annotations[operationAnnotation]) {
			if row := impact.Find(act); row == nil || !row.HasPlan() || announced[act] {
				t.Errorf("%s takes %s away, which is no act of the table, or twice", cmd.CommandPath(), act)
			}
			announced[act] = true
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk((&app{}).root())
	for _, a := range impact.All {
		if a.HasPlan() && !a.NonDestructive && !announced[a.Name] {
			t.Errorf("no command says what %s will do", a.Name)
		}
	}
}

func TestYesPromisesNoPromptThatIsNotShown(t *testing.T) {
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		for act := range strings.FieldsSeq(cmd.Annotations[operationAnnotation]) {
			promisesPrompt := strings.HasPrefix(cmd.Flag("yes").Usage, "skip the confirmation prompt")
			if promisesPrompt && impact.Find(act).Level < levelTypeName {
				t.Errorf("the help of '%s --yes' promises a prompt, but %s has none", cmd.CommandPath(), act)
			}
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(new(app).root())
}

func TestCommonCommandsExist(t *testing.T) {
	root := new(app).root()
	_, list, _ := strings.Cut(root.Long, "Common commands:\n\n")

	for line := range strings.SplitSeq(list, "\n") {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if subcommand(root, name) == nil {
			t.Errorf("the help lists %q, which is not a command", name)
		}
	}
}
