package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

// The flags in this file make a command succeed if its result is already in place, so that a script can repeat it.
// They are opt-in, because existing scripts rely on the exit code of a repeated command.

// Errors for objects that the CLI itself looks up.
var (
	errNotFound = errors.New("not found")
	errNoGrant  = errors.New("the application has no grant")
)

// deletions lists the commands that accept --if-exists.
var deletions = []string{
	"context delete", "policy delete", "app delete", "app revoke-grant", "app unbind",
	"app token revoke",
	"app client-key remove", "issuer remove", "user delete", "user credential revoke", "invitation drop",
	"secret store delete", "key certificate delete",
}

func (a *app) addRepeatFlags(root *cobra.Command) {
	find := func(path string) *cobra.Command {
		cmd, _, _ := root.Find(strings.Fields(path)) // a test checks the paths
		return cmd
	}
	for _, path := range deletions {
		a.ignoreMissing(find(path))
	}

	const create, exists = "if-not-exists", "succeed without changes if "
	const named = exists + "the name is in use, whatever the other settings"
	skipIfDone(a, find("context create"), create, named, existingByName((*client.Client).Context), contextView)
	skipIfDone(a, find("key create"), create, named, existingByName((*client.Client).Key), keyView)
	skipIfDone(a, find("policy create"), create, named, existingByName((*client.Client).Policy), policyView)
	skipIfDone(a, find("secret store create"), create, exists+"the store exists", existingStore, secretStoreView)
	skipIfDone(a, find("tenant create"), create, exists+"the tenant exists", existingTenant, tenantView)
	skipIfDone(a, find("user create"), create, exists+"the user exists with these roles", existingUser, userView)
	skipIfDone(a, find("app create"), create, exists+"an application has this name and environment; no "+
		"credentials are issued then", existingApplication, a.issuedView)
	skipIfDone(a, find("cluster approve"), "if-needed", exists+"the join is already approved", approvedJoin, joinView)
	skipIfDone(a, find("cluster finalise"), "if-needed", exists+"this version is already finalized", finalizedVersion,
		func(r wire.FinaliseResponse) table {
			return table{{"cluster protocol", "version " + strconv.FormatUint(uint64(r.CommandVersion), 10)}}
		})
}

// isMissing reports whether err means that the object of a command does not exist.
func isMissing(err error) bool {
	return errors.Is(err, errNotFound) || errors.Is(err, errNoGrant) ||
		errors.Is(err, client.ErrNotFound) && !lacksRoute(err)
}

// lacksRoute reports whether the server does not know a request's route, which says nothing about the object. The error
// has no code of its own, so the server keeps this text stable.
func lacksRoute(err error) bool {
	rejected, ok := errors.AsType[*client.Error](err)
	return ok && rejected.Detail == "there is no such route"
}

// ignoreMissing adds --if-exists to a command that deletes an object.
func (a *app) ignoreMissing(cmd *cobra.Command) {
	run, ignore := cmd.RunE, cmd.Flags().Bool("if-exists", false, "succeed without changes if there is nothing to remove")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := run(cmd, args); !*ignore || !isMissing(err) {
			return err
		}
		a.note("nothing to remove; nothing was changed")
		return a.print(struct{}{}, nil)
	}
}

// A resultFinder returns the existing result of a command, or an error for which isMissing is true.
type resultFinder[T any] func(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) (T, error)

// skipIfDone adds a flag with which cmd prints its existing result, if there is one, instead of running.
func skipIfDone[T any](a *app, cmd *cobra.Command, flag, help string, find resultFinder[T], view func(T) table) {
	run, skip := cmd.RunE, cmd.Flags().Bool(flag, false, help)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*skip {
			return run(cmd, args)
		}
		lookUp := func(c *client.Client, ctx context.Context) (T, error) { return find(ctx, c, cmd, args) }
		result, err := call(cmd.Context(), a, lookUp)
		if isMissing(err) {
			failure := run(cmd, args)
			if !errors.Is(failure, client.ErrConflict) {
				return failure
			}
			if result, err = call(cmd.Context(), a, lookUp); err != nil { // nil if a concurrent run did the same
				return failure
			}
		}
		if err != nil {
			return err
		}
		if withdrawsAccess(cmd) {
			if err := a.awaitRevocations(cmd.Context()); err != nil {
				return err
			}
		}

		a.note("already done; nothing was changed")
		return a.print(result, view(result))
	}
}

// firstMatch returns the first matching item of a list that was returned together with err.
func firstMatch[T any](list []T, err error, match func(T) bool) (none T, _ error) {
	if err != nil {
		return none, err
	}
	if i := slices.IndexFunc(list, match); i >= 0 {
		return list[i], nil
	}
	return none, errNotFound
}

func existingByName[T any](read func(*client.Client, context.Context, string) (T, error)) resultFinder[T] {
	return func(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) (T, error) {
		return read(c, ctx, args[0])
	}
}

func existingTenant(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) (wire.Tenant, error) {
	list, err := c.Tenants(ctx)
	return firstMatch(list, err, func(t wire.Tenant) bool { return t.Name == args[0] })
}

func existingUser(ctx context.Context, c *client.Client, cmd *cobra.Command, args []string) (wire.User, error) {
	roles, _ := cmd.Flags().GetStringSlice("role")
	service, _ := cmd.Flags().GetBool("service")
	slices.Sort(roles)
	list, err := c.Users(ctx)
	return firstMatch(list, err, func(u wire.User) bool {
		return u.Name == args[0] && u.Service == service && slices.Equal(slices.Sorted(slices.Values(u.Roles)), roles)
	})
}

func existingApplication(
	ctx context.Context, c *client.Client, cmd *cobra.Command, args []string,
) (wire.IssuedApplication, error) {
	environment, _ := cmd.Flags().GetString("environment")
	found, missing := wire.IssuedApplication{}, errNotFound
	for p, err := range c.AllApplications(ctx, &client.Page{Prefix: args[0]}) {
		if err != nil || p.Name == args[0] && p.Environment == environment {
			return wire.IssuedApplication{Application: p}, err
		}
		if p.Name == args[0] && cmp.Or(p.Environment, defaultEnvironment) == cmp.Or(environment, defaultEnvironment) {
			found.Application, missing = p, nil
		}
	}
	return found, missing
}

// minFingerprintDigits is the number of leading digits of a node's fingerprint that an operator must enter.
const minFingerprintDigits = 16

func approvedJoin(ctx context.Context, c *client.Client, _ *cobra.Command, args []string) (wire.Join, error) {
	separators := strings.NewReplacer(" ", "", ":", "", "-", "")
	digits := func(s string) string { return strings.ToLower(separators.Replace(s)) }
	given := digits(strings.Join(args[1:], ""))
	list, err := c.Joins(ctx)
	return firstMatch(list, err, func(j wire.Join) bool {
		return j.ID == args[0] && (j.State == "approved" || j.State == "done") &&
			len(given) >= minFingerprintDigits && strings.HasPrefix(digits(j.Fingerprint), given)
	})
}

func finalizedVersion(
	ctx context.Context, c *client.Client, _ *cobra.Command, args []string,
) (wire.FinaliseResponse, error) {
	wanted, err := strconv.ParseUint(args[0], 10, 32)
	if err != nil {
		return wire.FinaliseResponse{}, errNotFound // the command reports the usage error
	}
	cluster, err := c.Cluster(ctx)
	if err == nil && uint64(cluster.CommandVersion) < wanted {
		err = errNotFound
	}
	return wire.FinaliseResponse{CommandVersion: cluster.CommandVersion}, err
}
