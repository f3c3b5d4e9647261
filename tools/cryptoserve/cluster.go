package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) clusterCommand() *cobra.Command {
	return groupCommand("cluster", "Show the nodes of the cluster, let nodes join, and remove them, as an operator", []*cobra.Command{
		a.clusterStatusCommand(),
		{
			Use: "members", Short: "List the nodes of the cluster, and those that were removed",
			Long:    "List the nodes of the cluster with their leases, and those that were removed.",
			Example: "  cryptoserve cluster members --output json",
			RunE:    printResult(a, (*client.Client).Cluster, func(s wire.Cluster) table { return membersView(s, true) }),
		},
		{
			Use: "ca", Short: "Print the certificate of the cluster CA, which programs trust",
			Long:    ", in PEM. Give it to\nprograms before the one that they have ends: 'cryptoserve status' tells in time.",
			Example: "  cryptoserve cluster ca > ca.pem",
			RunE: func(cmd *cobra.Command, _ []string) error {
				s, err := call(cmd.Context(), a, (*client.Client).Cluster)
				if err != nil {
					return err
				}
				answer := struct {
					Certificate string `json:"ca_certificate"`
				}{s.CACertificate}
				return a.show(&streamSink{out: a.stdout}, answer, func(w io.Writer) error {
					_, err := io.WriteString(w, s.CACertificate)
					return err
				})
			},
		},
		a.clusterInviteCommand(),
		configureList(a, &cobra.Command{
			Use: "invitations", Short: "List the invitations to join that can still be used", Long: ". Their codes are not shown again.",
			Example: "  cryptoserve cluster invitations",
		}, false, (*client.Client).AllJoinInvitations, []any{"ID", "MADE BY", "MADE", "EXPIRES"}, func(i wire.JoinInvitation) []any {
			return []any{i.ID, i.CreatedBy, i.CreatedAt, i.ExpiresAt}
		}),
		{
			Use: "uninvite INVITATION", Short: "Take an invitation to join back", Long: ". It is named by its id, not by its code.",
			Example: "  cryptoserve cluster uninvite joincode_0123456789abcdef",
			RunE: func(cmd *cobra.Command, args []string) error {
				_, err := call(cmd.Context(), a, withArg(withoutResult((*client.Client).DropJoinInvitation), args[0]))
				return err
			},
		},
		configureList(a, &cobra.Command{
			Use: "joins", Short: "List the nodes that asked to join",
			Long: `, with their fingerprints. Approve one only when the
fingerprint is the one that the new node itself shows. It gets the keys of the cluster:
whoever has it and the PIN of its token can decrypt the data of all tenants. So where
there are two operators, one invites it and the other one approves it.`,
			Example: "  cryptoserve cluster joins",
		}, false, (*client.Client).AllJoins, []any{"ID", "NAME", "STATE", "ADDRESS", "METHOD", "EXPIRES", "FINGERPRINT"}, func(j wire.Join) []any {
			return []any{j.ID, j.Name, j.State, j.Address, j.Method, j.ExpiresAt, j.Fingerprint}
		}),
		{
			Use: "approve JOIN FINGERPRINT", Short: "Let a node join whose fingerprint you have compared",
			Long: `Let a node join. FINGERPRINT is what the new node itself shows, not what
'cryptoserve cluster joins' shows: all of it, or at least its first 16 hexadecimal
digits. Blanks do not count.

With the method wrap a token of the cluster wraps its keys for the token of the node.
Nothing proves that the key for which they are wrapped is in a token.

Where there are two operators, one invites the node and the other one approves it.`,
			Example: "  cryptoserve cluster approve join_0123456789abcdef 0123 4567 89ab cdef",
			Args:    cobra.MinimumNArgs(2), // spaces split a fingerprint into several arguments
			RunE: func(cmd *cobra.Command, args []string) error {
				join, err := call(cmd.Context(), a, withArgs((*client.Client).ApproveJoin, args[0], strings.Join(args[1:], " ")))
				if err != nil {
					return err
				}
				a.warn(join.Warnings)
				return a.print(join, joinView(join))
			},
		},
		{
			Use: "deny JOIN", Short: "Refuse a node that asked to join", Long: ". It gets no keys; to ask again it needs a new code.",
			Example: "  cryptoserve cluster deny join_0123456789abcdef", RunE: printResultOfArg(a, (*client.Client).DenyJoin, joinView),
		},
		a.clusterRemoveCommand(),
		{
			Use: "transfer [NODE]", Short: "Have another node lead",
			Long: `: the one that is named, by its name or id, or any that is up to
date. Do it before work on the node that leads; a clean stop does it by itself.`,
			Example: "  cryptoserve cluster transfer node_0123456789abcdef",
			RunE: func(cmd *cobra.Command, args []string) error {
				_, err := call(cmd.Context(), a, withArg(byID(memberID, withoutResult((*client.Client).TransferLeadership)), strings.Join(args, "")))
				return err
			},
		},
		a.clusterShutdownCommand(),
		a.clusterResumeCommand(),
		a.confirmClockCommand(),
		a.clusterDigestCommand(),
		a.requireConfirmation("cluster.finalise", false, noTarget, &cobra.Command{
			Use: "finalise VERSION", Short: "Let the cluster write commands of a new version after an upgrade",
			Long: `Let the cluster write commands of a new version, which the programs of all nodes must know:
'cryptoserve cluster status' shows what they know. Until then every node can go back to
the program before; afterwards none can.`,
			Example: "  cryptoserve cluster finalise 3",
			RunE: func(cmd *cobra.Command, args []string) error {
				version, err := strconv.ParseUint(args[0], 10, 32)
				if err != nil {
					return commandUsageError(cmd, "VERSION must be a number such as 3")
				}
				now, err := call(cmd.Context(), a, withArg((*client.Client).FinaliseVersion, uint32(version)))
				if err != nil {
					return err
				}
				return a.print(wire.FinaliseResponse{CommandVersion: now}, table{{"commands", fmt.Sprintf("version %d", now)}})
			},
		}),
		{
			Use: "master-key", Short: "Show the master keys of the cluster, who has them and what needs them",
			Long: `Show the master keys of the cluster, and what needs those before the active one, under
which new keys are made. Each generation stays in the tokens until nothing needs it and
'cryptoserve cluster retire-master-key' deletes it.`,
			Example: "  cryptoserve cluster master-key", RunE: printResult(a, (*client.Client).MasterKeys, masterKeysView),
		},
		a.rotateMasterKeyCommand(),
		a.cancelRotationCommand(),
		a.retireMasterKeyCommand(),
		a.rotateCACommand(),
	})
}

func (a *app) clusterStatusCommand() *cobra.Command {
	return &cobra.Command{
		Use: "status", Short: "Show how the cluster is, and how many nodes may fail",
		Long: `Show how the cluster is, as the node that is asked sees it: which node leads, how each of
them is, how long its lease still lasts, and how many may fail.

The exit code is 4 when so many nodes are away that nothing can be written.`,
		Example: "  cryptoserve cluster status",
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := call(cmd.Context(), a, (*client.Client).Cluster)
			if err != nil {
				return err
			}
			view := table{
				{"fault tolerance", s.FaultTolerance}, {"cluster", s.ID}, {"leader", cmp.Or(s.Leader, "none now")}, {"asked", s.Node},
				{"commands", fmt.Sprintf("version %d", s.CommandVersion)}, {"master key", "check value " + s.MasterKCV},
				{"cluster CA", "SHA-256 " + s.CAFingerprint},
			}.addIfSet("backups", s.Backups).addIfSet("tokens", s.Tokens).addIfSet("upgrade", s.Upgrade).addReasons("notice", s.Notices)
			err = a.print(s, slices.Concat(view, table{nil}, membersView(s, false), table{nil}, certificatesView(s), nodeHSMsView(s)))
			if err == nil && s.CanFail < 0 {
				err = &hintError{err: fmt.Errorf("%w: too few nodes are healthy", errNotReady), hint: "start or mend the others"}
			}
			return err
		},
	}
}

// certificatesView lists the certificate expiry times of each node.
func certificatesView(s wire.Cluster) table {
	view := table{{"ID", "CLUSTER CA UNTIL", "FORMER CA UNTIL", "CA OF THE API UNTIL", "CLUSTER PORT UNTIL", "API UNTIL"}}
	for _, m := range s.Members {
		until := map[string]string{}
		for _, c := range s.Certificates {
			if c.Node == m.ID {
				until[c.Use] = c.NotAfter
			}
		}
		if len(until) > 0 {
			view = append(view, []any{m.ID, until["cluster-ca"], until["former-cluster-ca"], until["api-ca"], until["cluster"], until["api"]})
		}
	}
	return view
}

// nodeHSMsView lists the HSM status of each node.
func nodeHSMsView(s wire.Cluster) table {
	view := table{nil, {"ID", "TOKEN", "ANSWERS", "KEYS", "SESSIONS BUSY", "HALF OF CALLS", "99 OF 100", "KEEPS NO KEYS OF"}}
	for i := range s.Members {
		t := s.Members[i].Token
		if t == nil {
			continue
		}
		answers := "yes"
		if !t.Answers {
			answers = "no"
		}
		view = append(view, []any{
			s.Members[i].ID, t.Profile, answers, t.Keys, fmt.Sprintf("%d of %d", t.Busy, t.Sessions),
			fmt.Sprintf("%g ms", float64(t.MedianUS)/1000), fmt.Sprintf("%g ms", float64(t.WithinUS)/1000), strings.Join(t.Lacks, " "),
		})
	}
	if len(view) == 2 {
		return nil
	}
	return view
}

// membersView lists the nodes, including removed nodes if all is set.
func membersView(s wire.Cluster, all bool) table {
	view := table{{"ID", "NAME", "STATE", "ADDRESS", "LEASE", "APPLIED", "COMMANDS", "PROGRAM", "REASON"}}
	var removed table
	for _, m := range s.Members {
		switch n := m.Now; {
		case n != nil:
			view = append(view, []any{m.ID, m.Name, memberState(n), m.Address, leaseText(n.LeaseMS), n.Applied, m.CommandVersion, versionText(&m), n.Reason})
		case all:
			view = append(view, []any{m.ID, m.Name, m.Status, m.Address, "", "", "", "", "removed at " + m.RemovedAt})
			if m.StillKnows != "" {
				removed = table{nil, {"of a removed node: " + m.StillKnows}}
			}
		}
	}
	return append(view, removed...)
}

// versionText returns the node's running version, followed by the installed version if it differs.
func versionText(m *wire.ClusterMember) string {
	if m.Installed == "" || m.Installed == m.Program {
		return m.Program
	}
	return m.Program + ", " + m.Installed + " is installed"
}

func memberState(n *wire.MemberState) string {
	switch {
	case !n.Reachable:
		return "away"
	case !n.Healthy:
		return "not healthy"
	case n.Leader:
		return "leads"
	case !n.Voter:
		return "catching up"
	default:
		return "follows"
	}
}

func leaseText(ms int64) string {
	switch {
	case ms < 0:
		return "without end"
	case ms == 0:
		return "none"
	default:
		return fmt.Sprintf("%d ms", ms)
	}
}

func (a *app) clusterInviteCommand() *cobra.Command {
	var req wire.InviteMemberRequest
	cmd := &cobra.Command{
		Use: "invite", Short: "Print a code with which one node may ask to join",
		Long: `. It is good once, for an hour or
--expires-minutes, and is not shown again. On the new machine: cryptoserve join CODE.
Whoever has the code can ask; nobody joins before 'cryptoserve cluster
approve'.`,
		Example: "  cryptoserve cluster invite --expires-minutes 15",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("expires-minutes") && req.ExpiresMinutes < 1 {
				return commandUsageError(cmd, "--expires-minutes must be 1 to 1440")
			}
			i, err := call(cmd.Context(), a, withArg((*client.Client).InviteMember, req))
			if err != nil {
				return err
			}
			// Print the code on its own line so that it is easy to copy.
			err = a.print(i, table{{i.Code}})
			if err == nil && a.output != outputJSON {
				a.note("invitation %s, good until %s; on the new node: cryptoserve join CODE", stripControlChars(i.ID), stripControlChars(i.ExpiresAt))
			}
			return err
		},
	}
	cmd.Flags().IntVar(&req.ExpiresMinutes, "expires-minutes", 0, "how many `minutes` the code is good (default 60, at most 1440)")
	return cmd
}

func joinView(j wire.Join) table {
	view := table{
		{"id", j.ID}, {"name", j.Name}, {"node", j.Node}, {"state", j.State}, {"fingerprint", j.Fingerprint}, {"address", j.Address},
		{"method", j.Method}, {"expires", j.ExpiresAt},
	}
	if j.DecidedBy != "" {
		view = append(view, []any{"decided by", j.DecidedBy + " at " + j.DecidedAt})
	}
	return view.addAll("warning", j.Warnings)
}

// memberID resolves a node name or ID to an ID. It returns "" for an empty name.
func memberID(c *client.Client, ctx context.Context, named string) (string, error) {
	if named == "" || strings.HasPrefix(named, "node_") {
		return named, nil
	}
	status, err := c.Cluster(ctx)
	if err != nil {
		return "", err
	}
	var ids, removed []string
	for _, m := range status.Members {
		switch {
		case m.Name != named:
		case m.Status == "active": // a removed node may have had the same name
			ids = append(ids, m.ID)
		default:
			removed = append(removed, m.ID)
		}
	}
	if len(ids) == 0 && len(removed) > 0 {
		return removed[0], nil // lets an interrupted removal be retried by name
	}
	return uniqueID("node", named, ids, ids, "see 'cryptoserve cluster status'")
}

func (a *app) clusterRemoveCommand() *cobra.Command {
	var req wire.RemoveMemberRequest
	cmd := &cobra.Command{
		Use: "remove NODE --yes", Short: "Remove a node from the cluster for good",
		Long: `Remove a node, named as 'cluster status' shows it, from the cluster for good. The answer
comes when no node honours it any more. It comes back only as a new node, with a new code
and new keys.

It is refused for the last node, and when the rest could not write then. With --force only
the last node is refused: use it when the others never come back.`,
		Example: "  cryptoserve cluster remove node_0123456789abcdef --yes --reason 'its disk is dead'",
		RunE: func(cmd *cobra.Command, args []string) error {
			remove := func(c *client.Client, ctx context.Context, id string) (wire.ClusterMember, error) {
				return c.RemoveMember(ctx, id, req)
			}
			return callAndPrint(cmd.Context(), a, withArg(byID(memberID, remove), args[0]), func(m wire.ClusterMember) table {
				return table{{"id", m.ID}, {"name", m.Name}, {"status", m.Status}, {"removed", m.RemovedAt}}.addIfSet("warning", m.StillKnows)
			})
		},
	}
	cmd.Flags().BoolVar(&req.Force, "force", false, "even if the rest cannot write then")
	cmd.Flags().StringVar(&req.Reason, "reason", "", "why, as `text`, for the log of the node")
	return a.requireConfirmation("cluster.remove", true, targetByLookup(memberID), cmd)
}

var errDigestMismatch = errors.New("nodes have different states at one index")

func (a *app) clusterDigestCommand() *cobra.Command {
	return &cobra.Command{
		Use: "digest", Short: "Compare the states of the nodes",
		Long: ` by their digests at one index. Different ones must never be:
then the exit code is 1, and the node that differs may have keys that no other has.
Unknown means that not all nodes told theirs at one index.`,
		Example: "  cryptoserve cluster digest",
		RunE: func(cmd *cobra.Command, _ []string) error {
			answer, err := call(cmd.Context(), a, (*client.Client).ClusterDigest)
			if err != nil {
				return err
			}
			nodes := table{{"ID", "APPLIED", "DIGEST", "REASON"}}
			for _, d := range answer.Nodes {
				nodes = append(nodes, []any{d.ID, d.Applied, d.Digest, d.Reason})
			}
			err = a.show(&streamSink{out: a.stdout}, answer, func(w io.Writer) error {
				return errors.Join(table{{"digests", answer.Agreement}}.write(w), nodes.write(w)) // aligned separately
			})
			if err == nil && answer.Agreement == "different" {
				err = &hintError{
					err: errDigestMismatch, hint: "first decrypt, through the node that differs, what only it can open; then remove it, and let it join again",
				}
			}
			return err
		},
	}
}
