package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// Before a command takes something away it says on a terminal what will happen, as the node counts it, and asks for the name where that
// cannot be undone. Without a terminal, and with --yes, it does at once what it is asked for.

// targetResolver returns what the node calls the thing that the arguments name.
type targetResolver func(c *client.Client, ctx context.Context, args []string) (string, error)

func targetFromArg(_ *client.Client, _ context.Context, args []string) (string, error) {
	return args[0], nil
}

func noTarget(*client.Client, context.Context, []string) (string, error) { return "", nil }

// targetByLookup is the target of a command whose first argument is a name or an id.
func targetByLookup(find func(*client.Client, context.Context, string) (string, error)) targetResolver {
	return func(c *client.Client, ctx context.Context, args []string) (string, error) {
		return find(c, ctx, args[0])
	}
}

// operationAnnotation is the annotation with the act that a command is.
const operationAnnotation = "takes"

// requireConfirmation makes a command one that takes something away. must is for those that need --yes where there is no terminal.
func (a *app) requireConfirmation(act string, must bool, target targetResolver, cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.Annotations = map[string]string{operationAnnotation: act}
	cmd.Flags().Bool("yes", false, "do not ask")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := a.confirmOperation(cmd, act, must, target, args); err != nil {
			return err
		}
		return run(cmd, args)
	}
	return cmd
}

// confirmOperation shows what an act will do, and has it confirmed. What the command asks for then is refused if that has changed.
func (a *app) confirmOperation(cmd *cobra.Command, act string, must bool, target targetResolver, args []string) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes {
		return nil
	}
	if !isTerminal(a.stdin) {
		if must {
			return commandUsageError(cmd, "--yes is required without a terminal: add --yes if it is meant")
		}
		return nil
	}
	plan, err := call(cmd.Context(), a, func(c *client.Client, ctx context.Context) (wire.ActPlan, error) {
		id, err := target(c, ctx, args)
		if err != nil {
			return wire.ActPlan{}, err
		}
		return c.PlanAct(ctx, wire.ActRequest{Act: act, Target: id})
	})
	if plansUnsupported(err) {
		plan, err = wire.ActPlan{Name: cmp.Or(strings.Join(args, " "), "yes")}, nil
		if must {
			plan.Level = levelTypeName
		}
	}
	if err != nil {
		return err
	}
	operationPlanText(a.stderr, &plan)
	if plan.Level >= levelTypeName {
		if err := a.promptForWord(cmd.Context(), plan.Name); err != nil {
			return err
		}
	}
	cmd.SetContext(client.WithPlan(cmd.Context(), plan.Plan))
	return nil
}

// levelTypeName is the level from which people type the name of what an act is about.
const levelTypeName = 2

// plansUnsupported reports whether the node's program knows no plans yet.
func plansUnsupported(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && refused.Status == http.StatusNotFound && refused.Detail == "there is no such route"
}

// operationPlanText says what an act will do.
func operationPlanText(w io.Writer, p *wire.ActPlan) {
	for _, line := range p.Effects {
		_, _ = fmt.Fprintf(w, "  - %s\n", stripControlChars(line)) // who does not see it is asked all the same
	}
}

var errNotConfirmed = errors.New("not confirmed: nothing was changed")

// promptForWord has a word typed, exactly that one. An interrupt ends it.
func (a *app) promptForWord(ctx context.Context, word string) error {
	_, _ = fmt.Fprintf(a.stderr, "To do this, type %s: ", stripControlChars(word)) // who does not see it can type all the same
	line := make(chan string, 1)
	go func() {
		text, _ := bufio.NewReader(io.LimitReader(a.stdin, 1024)).ReadString('\n') // an error is no word
		line <- text
	}()
	select {
	case text := <-line:
		if strings.TrimSpace(text) == stripControlChars(word) {
			return nil
		}
		return errNotConfirmed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
