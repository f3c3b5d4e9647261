package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

const (
	usersHelp   = "USER is a name or an id. Only who may give a role can change a user who has it."
	rolesHelp   = "`name` of a role, see 'cryptoserve role list'; can be repeated (required)"
	newFileHelp = "`file` with the password, - for standard input"
)

func userView(u wire.User) table {
	return table{
		{"id", u.ID}, {"name", u.Name}, {"email", u.Email}, {"roles", u.Roles}, {"status", u.Status}, {"password", u.HasPassword}, {"passkeys", u.Passkeys},
		{"identity provider", u.Issuer}, {"created", u.CreatedAt},
	}
}

// userID resolves a user name or ID to an ID.
func userID(c *client.Client, ctx context.Context, named string) (string, error) {
	if strings.HasPrefix(named, "user_") {
		return named, nil
	}
	list, err := c.Users(ctx)
	if err != nil {
		return "", err
	}
	for _, u := range list {
		if u.Name == named {
			return u.ID, nil
		}
	}
	return "", &hintError{err: fmt.Errorf("there is no user %q", named), hint: "see 'cryptoserve user list'"}
}

func (a *app) userCommand() *cobra.Command {
	return groupCommand("user", "Make and manage users", []*cobra.Command{
		a.userCreateCommand(),
		configureList(a, &cobra.Command{
			Use: "list", Short: "List the users of the tenant", Long: ", in order of name.", Example: "  cryptoserve user list --output json",
		}, true, (*client.Client).AllUsers, []any{"NAME", "ID", "ROLES", "STATUS", "PASSWORD", "EMAIL"}, func(u wire.User) []any {
			return []any{u.Name, u.ID, u.Roles, u.Status, u.HasPassword, u.Email}
		}),
		{
			Use: "show USER", Short: "Show a user", Long: " with their roles and how they sign in.\n" + usersHelp,
			Example: "  cryptoserve user show alice", RunE: printResultOfArg(a, byID(userID, (*client.Client).User), userView),
		},
		{
			Use: "roles USER ROLE...", Short: "Replace the roles of a user", Long: ".\n" + usersHelp + "\nThe last owner of a tenant stays one.",
			Example: "  cryptoserve user roles alice developer admin",
			RunE: func(cmd *cobra.Command, args []string) error {
				return callAndPrint(cmd.Context(), a, withArg(byID(userID, func(c *client.Client, ctx context.Context, id string) (wire.User, error) {
					return c.SetUserRoles(ctx, id, wire.RolesRequest{Roles: args[1:]})
				}), args[0]), userView)
			},
		},
		a.requireConfirmation("user.disable", false, targetByLookup(userID), &cobra.Command{
			Use: "disable USER", Short: "Disable a user and end their sessions", Long: ".\n" + usersHelp,
			Example: "  cryptoserve user disable alice", RunE: printResultOfArg(a, byID(userID, (*client.Client).DisableUser), userView),
		}),
		{
			Use: "enable USER", Short: "Enable a disabled user", Long: ".\n" + usersHelp,
			Example: "  cryptoserve user enable alice", RunE: printResultOfArg(a, byID(userID, (*client.Client).EnableUser), userView),
		},
		a.requireConfirmation("user.sessions-end", false, targetByLookup(userID), &cobra.Command{
			Use: "end-sessions USER", Short: "End all sessions of a user and what was left open with them",
			Long: `End all sessions of a user, and their invitations, approvals and requests that are still
open. They can sign in again: if they have lost a device, use 'cryptoserve incident person'.
` + usersHelp,
			Example: "  cryptoserve user end-sessions alice",
			RunE:    printResultOfArg(a, byID(userID, withoutResult((*client.Client).EndUserSessions)), printDone("the sessions have ended")),
		}),
		a.requireConfirmation("user.passkeys-remove", false, targetByLookup(userID), &cobra.Command{
			Use: "remove-passkeys USER", Short: "Remove all passkeys of a user who has lost them",
			Long: `Remove all passkeys of a user, and end the sessions that were made with them. They sign in
in another way and add a new one. If a device with a passkey was lost, 'cryptoserve
incident person' ends everything else on it too.
` + usersHelp,
			Example: "  cryptoserve user remove-passkeys alice",
			RunE:    printResultOfArg(a, byID(userID, withoutResult((*client.Client).RemovePasskeys)), printDone("the passkeys are removed")),
		}),
		a.requireConfirmation("user.delete", false, targetByLookup(userID), &cobra.Command{
			Use: "delete USER", Short: "Delete a user and their sessions", Long: ".\n" + usersHelp,
			Example: "  cryptoserve user delete alice", RunE: printResultOfArg(a, byID(userID, withoutResult((*client.Client).DeleteUser)), printDone("deleted")),
		}),
		a.userResetCommand(),
	})
}

func (a *app) userCreateCommand() *cobra.Command {
	var req wire.CreateUserRequest
	var file string
	cmd := &cobra.Command{
		Use: "create NAME --role ROLE", Short: "Make a user",
		Long: `. With --password-file they get the password in it, of 12 to 1024 bytes;
without it they cannot sign in until 'cryptoserve user reset-password' sets one. With an
invitation, people choose their own password.`,
		Example: `  cryptoserve user create alice --role developer --email alice@example.org
  cryptoserve user create bob --role viewer --role developer --password-file secret.txt`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(req.Roles) == 0 {
				return commandUsageError(cmd, "--role ROLE is required")
			}
			req.Name = args[0]
			if file != "" {
				if req.Password, err = a.newPassword(cmd.Context(), file); err != nil {
					return err
				}
			}
			return callAndPrint(cmd.Context(), a, withArg((*client.Client).CreateUser, req), userView)
		},
	}
	cmd.Flags().StringSliceVar(&req.Roles, "role", nil, rolesHelp)
	cmd.Flags().StringVar(&req.Email, "email", "", "email `address` of the user")
	cmd.Flags().StringVar(&file, "password-file", "", newFileHelp)
	return cmd
}

func (a *app) userResetCommand() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use: "reset-password USER", Short: "Set another user's password and end their sessions",
		Long:    "Set another user's password, of 12 to 1024 bytes, and end their sessions.\n" + usersHelp + "\n\n" + passwordHelp,
		Example: "  cryptoserve user reset-password alice",
		RunE: func(cmd *cobra.Command, args []string) error {
			password, err := a.newPassword(cmd.Context(), file)
			if err != nil {
				return err
			}
			return callAndPrint(cmd.Context(), a, withArg(byID(userID, func(c *client.Client, ctx context.Context, id string) (struct{}, error) {
				return struct{}{}, c.ResetPassword(ctx, id, wire.PasswordRequest{Password: password})
			}), args[0]), printDone("the password is set"))
		},
	}
	cmd.Flags().StringVar(&file, "password-file", "", newFileHelp)
	return a.requireConfirmation("user.password-reset", false, targetByLookup(userID), cmd)
}

func (a *app) roleCommand() *cobra.Command {
	return groupCommand("role", "List the roles", []*cobra.Command{{
		Use: "list", Short: "List the roles and how much each allows", Long: "; with --output json, every action.",
		Example: "  cryptoserve role list --output json",
		RunE: printResult(a, (*client.Client).Roles, func(list []wire.Role) table {
			view := table{{"ROLE", "ACTIONS"}}
			for _, r := range list {
				view = append(view, []any{r.Role, len(r.Actions)})
			}
			return view
		}),
	}})
}

func (a *app) invitationCommand() *cobra.Command {
	return groupCommand("invitation", "Invite people to become users", []*cobra.Command{
		a.invitationCreateCommand(),
		configureList(a, &cobra.Command{
			Use: "list", Short: "List the invitations that can still be accepted", Long: ", without their codes.",
			Example: "  cryptoserve invitation list",
		}, false, (*client.Client).AllInvitations, []any{"ID", "ROLES", "EMAIL", "BY", "UNTIL"}, func(i wire.Invitation) []any {
			return []any{i.ID, i.Roles, i.Email, i.CreatedBy, i.ExpiresAt}
		}),
		{
			Use: "drop ID", Short: "Withdraw an invitation", Long: ": its code is good for nothing any more.",
			Example: "  cryptoserve invitation drop invitation_0123456789abcdef",
			RunE:    printResultOfArg(a, withoutResult((*client.Client).DropInvitation), printDone("withdrawn")),
		},
		a.invitationAcceptCommand(),
	})
}

func (a *app) invitationCreateCommand() *cobra.Command {
	var req wire.CreateInvitationRequest
	o := resultOption{raw: true}
	cmd := &cobra.Command{
		Use: "create --role ROLE", Short: "Invite somebody and show the code for them",
		Long: `Invite somebody. The code is shown once: who has it becomes a user with these roles,
within seven days.`,
		Example: `  cryptoserve invitation create --role developer --email alice@example.org
  cryptoserve invitation create --role viewer -o code.txt`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(req.Roles) == 0 {
				return commandUsageError(cmd, "--role ROLE is required")
			}
			return callAndWrite(cmd.Context(), a, &o, withArg((*client.Client).CreateInvitation, req), func(i wire.InvitationResponse) ([]byte, []string) {
				a.note("invitation %s, until %s", stripControlChars(i.ID), stripControlChars(i.ExpiresAt))
				return []byte(stripControlChars(i.Code) + "\n"), nil
			})
		},
	}
	cmd.Flags().StringSliceVar(&req.Roles, "role", nil, rolesHelp)
	cmd.Flags().StringVar(&req.Email, "email", "", "whom it is for, as an `address`; it is a note, nothing is sent")
	o.registerOut(cmd)
	return cmd
}

// codeFileBytes limits the size of an invitation code file.
const codeFileBytes = 1024

func (a *app) invitationAcceptCommand() *cobra.Command {
	var codeFile, passwordFile string
	cmd := &cobra.Command{
		Use: "accept NAME", Short: "Become a user with the code of an invitation, and sign in",
		Long: `Become a user under NAME with the code of an invitation, and sign in. The code and the
password, of 12 to 1024 bytes, are asked for on the terminal, or read from files; they
are never arguments, for those can be seen by other users.`,
		Example: `  cryptoserve invitation accept alice --server https://node-1:8443 --ca ca.pem
  cryptoserve invitation accept alice --code-file code.txt --password-file secret.txt`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.signIn(cmd.Context(), func(c *client.Client, ctx context.Context) (session wire.SessionResponse, err error) {
				req := wire.AcceptInvitationRequest{Name: args[0]}
				switch {
				case codeFile != "":
					req.Code, err = readWord("code", codeFile, codeFileBytes)
				case isTerminal(a.stdin):
					req.Code, err = a.prompt(ctx, "Code of the invitation: ")
				default:
					err = &hintError{err: errors.New("the code of the invitation is required"), hint: "name a file that holds it with --code-file"}
				}
				if err != nil {
					return session, err
				}
				if req.Password, err = a.newPassword(ctx, passwordFile); err != nil {
					return session, err
				}
				return callWithTimeout(ctx, a, c, withArg((*client.Client).AcceptInvitation, req))
			})
		},
	}
	cmd.Flags().StringVar(&codeFile, "code-file", "", "`file` with the code")
	cmd.Flags().StringVar(&passwordFile, "password-file", "", newFileHelp)
	return cmd
}
