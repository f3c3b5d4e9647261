package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
	"cryptoserve/engine/sys/userfile"
)

// policyFileBytes limits a policy file. It exceeds the size of any valid policy.
const policyFileBytes = 64 << 10

func (a *app) policyReplayCommand() *cobra.Command {
	since, within := lookback(7*24*time.Hour), time.Minute
	cmd := &cobra.Command{
		Use: "replay FILE", Short: "Tell which past calls a policy would have refused",
		Long: `. It tries a
policy that is not saved on the calls that the audit logs of all nodes have, the newest
first. The file has the rule in CEL, or a policy as 'cryptoserve policy show NAME
--output json' writes it; a saved policy of the same name then counts as replaced. It is
tried as if it were enforced. What the logs do not tell of a call, such as the team of an
application, is taken as it is today.

The exit code is 0 when all calls would pass and 3 when not.`,
		Example: `  cryptoserve policy replay strong.cel --since 7d
  cryptoserve policy show strong --output json | cryptoserve policy replay - --since 30d`,
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := a.read(cmd.Context(), args[0], policyFileBytes)
			if err != nil {
				return fmt.Errorf("read the policy from %s: %w", inputName(args[0]), err)
			}
			req, err := proposedPolicy(text)
			if err != nil {
				return err
			}
			req.From = since.since()
			c, err := a.client()
			if err != nil {
				return err
			}
			all := wire.PolicyReplayResponse{Unmet: []wire.UnmetCalls{}, Lacking: []wire.MissingInput{}, Missing: []wire.AuditMissing{}}
			var failed error
			for began := time.Now(); ; {
				part, err := callWithTimeout(cmd.Context(), a, c, withArg((*client.Client).ReplayPolicy, *req))
				if err != nil && req.After == "" {
					return err
				}
				if failed = err; err != nil {
					break // report the partial result
				}
				all.Add(&part)
				if req.After = all.Next; req.After == "" || time.Since(began) >= within {
					break
				}
			}
			err = a.printReplay(&all)
			if err != nil && failed != nil {
				a.note("it looked no further: %s", stripControlChars(failed.Error()))
			}
			return cmp.Or(err, failed)
		},
	}
	cmd.Flags().Var(&since, "since", "try it on the calls of so many days, hours or minutes, such as 7d")
	cmd.Flags().DurationVar(&within, "within", within, "look at older calls for so long, such as 10m")
	return cmd
}

// proposedPolicy parses a JSON policy or a bare CEL expression. A leading brace identifies JSON.
func proposedPolicy(text []byte) (*wire.PolicyReplayRequest, error) {
	text = bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\xef\xbb\xbf")))
	if !bytes.HasPrefix(text, []byte("{")) {
		return &wire.PolicyReplayRequest{Expression: string(text)}, nil
	}
	var p wire.Policy
	if err := userfile.JSON(text, &p); err != nil {
		return nil, &hintError{err: fmt.Errorf("the file holds no policy: %w", err), hint: "see 'cryptoserve policy replay --help' for what it can hold"}
	}
	return &wire.PolicyReplayRequest{Name: p.Name, Expression: p.Expression, Contexts: p.Contexts, Operations: p.Operations}, nil
}

// errReplayDenied is returned when a replay finds requests that the policy would have denied.
var errReplayDenied = errors.New("some of these calls would have been refused")

func (a *app) printReplay(all *wire.PolicyReplayResponse) error {
	view := table{{"WHO", "OPERATION", "CONTEXT", "CALLS", "FIRST", "LAST", "ID"}}
	calls, failed := 0, map[string]bool{}
	for _, u := range all.Unmet {
		view = append(view, []any{u.Name, u.Action, u.Context, u.Calls, u.First, u.Last, u.Subject})
		calls += u.Calls
		if u.Error != "" && !failed[u.Error] {
			failed[u.Error] = true
			a.note("%s, which counts as refused", stripControlChars(u.Error))
		}
	}
	if err := a.print(all, view); err != nil {
		return err
	}
	a.note("%d of %d calls would have been refused", calls, all.Judged)
	if all.RefusedAlready > 0 {
		a.note("refused by saved policies by now, whatever this one says: %d more", all.RefusedAlready)
	}
	if all.Unjudged > 0 {
		var lacking []string
		for _, l := range all.Lacking {
			lacking = append(lacking, fmt.Sprintf("%s of %d", l.Input, l.Calls))
		}
		a.note("%d more cannot be judged, since nothing has what the policy reads of them any more: %s", all.Unjudged, stripControlChars(strings.Join(lacking, ", ")))
	}
	a.warnMissingNodes(all.Missing)
	if all.Next != "" {
		a.note("looked back to %s; a longer --within looks further", stripControlChars(all.SearchedTo))
	}
	if calls > 0 {
		return &hintError{err: errReplayDenied, hint: "the table shows whose they are; 'cryptoserve audit search --subject ID' shows them one by one"}
	}
	return nil
}
