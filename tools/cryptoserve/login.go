package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"

	"cryptoserve/api/client"
	"cryptoserve/api/wire"
)

func (a *app) loginCommand() *cobra.Command {
	var req wire.LoginRequest
	var stdin bool
	cmd := &cobra.Command{
		Use: "login [--user NAME]", Short: "Sign in, for this and all later commands",
		Long: `. With --user it asks for the password on the
terminal, or reads it from standard input with --password-stdin. Without --user it
shows a code and waits until somebody who is signed in approves it, in a browser or
with 'cryptoserve approve-login'.

The session, the server and the CA are kept in ~/.cryptoserve/credentials.json, which
only you can read. CRYPTOSERVE_HOME names another folder.`,
		Example: `  cryptoserve login --user alice --server https://node-1:8443 --ca ca.pem
  cryptoserve login --user alice --tenant payments --password-stdin < secret.txt
  cryptoserve login`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if req.Username == "" && (stdin || req.Tenant != "") {
				return commandUsageError(cmd, "--tenant and --password-stdin need --user NAME")
			}
			return a.signIn(cmd.Context(), func(c *client.Client, ctx context.Context) (session wire.SessionResponse, err error) {
				if req.Username == "" {
					return a.deviceLogin(ctx, c)
				}
				file := ""
				if stdin {
					file = "-"
				}
				if req.Password, err = a.password(ctx, file, false); err != nil {
					return session, err
				}
				session, err = callWithTimeout(ctx, a, c, withArg((*client.Client).Login, req))
				if problemCode(err) == "unauthenticated" {
					err = &hintError{err: err, hint: "check the user's name, --tenant and the password; an administrator can give another one"}
				}
				return session, err
			})
		},
	}
	cmd.Flags().StringVar(&req.Username, "user", "", "`name` of the user")
	cmd.Flags().StringVar(&req.Tenant, "tenant", "", "`name` of the user's tenant (default: default)")
	cmd.Flags().BoolVar(&stdin, "password-stdin", false, "read the password from standard input")
	return cmd
}

// signIn creates a session and saves it. It first checks that there is a credentials directory.
func (a *app) signIn(ctx context.Context, request func(*client.Client, context.Context) (wire.SessionResponse, error)) error {
	if a.store().Dir == "" {
		return errNoHome
	}
	to, err := a.connection(false)
	if err != nil {
		return err
	}
	c, err := a.connect(to)
	if err != nil {
		return err
	}
	s, err := request(c, ctx)
	if err != nil {
		return err
	}
	if err := a.saveSession(to, s); err != nil {
		return err
	}
	if s.PasskeyNeeded != "" {
		a.note("your role needs a passkey: run 'cryptoserve login' without --user, and approve it in a browser where you are signed in with yours")
	}
	shown := struct {
		User      wire.User `json:"user"`
		ExpiresAt string    `json:"expires_at"`
	}{s.User, s.ExpiresAt}
	return a.print(shown, table{{"signed in as " + s.User.Name + " until " + s.ExpiresAt}})
}

// slowDownIncrement is added to the polling interval after a slow_down response (RFC 8628 section 3.5).
const slowDownIncrement = 5 * time.Second

// deviceLogin prints a user code and polls until the login is approved (RFC 8628).
func (a *app) deviceLogin(ctx context.Context, c *client.Client) (wire.SessionResponse, error) {
	var none wire.SessionResponse
	name := "cryptoserve"
	if host, err := os.Hostname(); err == nil && len(host) <= 48 {
		name += " on " + host
	}
	d, err := callWithTimeout(ctx, a, c, withArg((*client.Client).CreateDevice, wire.DeviceRequest{Client: name}))
	if err != nil {
		return none, err
	}
	a.note("to sign in, run where you are signed in already: cryptoserve approve-login %s", stripControlChars(d.UserCode))
	interval := time.Duration(max(d.Interval, 0)) * time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, time.Duration(d.ExpiresIn)*time.Second, errors.New("nobody approved the sign-in in time"))
	defer cancel()
	for {
		timer := time.NewTimer(interval)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return none, context.Cause(ctx)
		}
		s, err := callWithTimeout(ctx, a, c, withArg((*client.Client).RedeemDevice, wire.DeviceTokenRequest{DeviceCode: d.DeviceCode}))
		switch {
		case err == nil:
			return s, nil
		case problemCode(err) == client.CodeDevicePending:
		case problemCode(err) == client.CodeSlowDown:
			interval += slowDownIncrement
		default:
			return none, err
		}
	}
}

func (a *app) logoutCommand() *cobra.Command {
	return &cobra.Command{
		Use: "logout", Short: "End the session and forget it",
		Long: `End the session on the server, then forget what 'cryptoserve login' kept. A session that
has ended already is forgotten too.`,
		Example: "  cryptoserve logout",
		RunE: func(cmd *cobra.Command, _ []string) error {
			to, err := a.connection(true)
			if err != nil {
				return err
			}
			c, err := a.connect(to)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.timeout)
			defer cancel()
			err = c.Logout(ctx)
			refused, ok := errors.AsType[*client.Error](err)
			if over := ok && refused.Status == http.StatusUnauthorized; err != nil && (!over || !to.saved) {
				return err
			}
			if to.saved {
				if err := withoutPath(a.store().RemoveSession()); err != nil {
					return fmt.Errorf("remove the credentials: %w", err)
				}
			}
			return a.print(struct{}{}, table{{"signed out"}})
		},
	}
}

func (a *app) whoamiCommand() *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Short: "Show who is signed in and what they may do",
		Long:    "Show who is signed in, since when and from where, and with --output json what they may do.",
		Example: "  cryptoserve whoami --output json",
		RunE: printResult(a, (*client.Client).WhoAmI, func(me wire.WhoAmIResponse) table {
			return table{
				{"user", me.User.Name}, {"id", me.User.ID}, {"roles", me.User.Roles}, {"tenant", me.Tenant},
				{"signed in by", me.Session.Provider}, {"from", me.Session.Source}, {"since", me.Session.CreatedAt}, {"until", me.Session.ExpiresAt},
			}
		}),
	}
}

func (a *app) approveLoginCommand() *cobra.Command {
	var deny bool
	cmd := &cobra.Command{
		Use: "approve-login CODE", Short: "Let a program sign in as you that shows a code",
		Long: `, such as 'cryptoserve login' on another
machine. It tells first what asks and from where. Approve only a login that you began
yourself; --deny ends one that you did not.`,
		Example: `  cryptoserve approve-login BCDF-GHJK
  cryptoserve approve-login BCDF-GHJK --deny`,
		RunE: printResultOfArg(a, func(c *client.Client, ctx context.Context, code string) (wire.Device, error) {
			d, err := c.Device(ctx, code)
			if err != nil {
				return d, err
			}
			a.note("%s asks from %s since %s", stripControlChars(cmp.Or(d.Client, "a program")), stripControlChars(d.Source), stripControlChars(d.CreatedAt))
			return c.DecideDevice(ctx, wire.DecideDeviceRequest{UserCode: code, Approve: !deny})
		}, func(d wire.Device) table {
			return table{{"code", d.UserCode}, {"program", d.Client}, {"from", d.Source}, {"state", d.State}}
		}),
	}
	cmd.Flags().BoolVar(&deny, "deny", false, "end it instead")
	return cmd
}

func (a *app) sessionCommand() *cobra.Command {
	return groupCommand("session", "List and end your sessions", []*cobra.Command{
		configureList(a, &cobra.Command{
			Use: "list", Short: "List your sessions", Long: ", the newest first. The one in use is marked.", Example: "  cryptoserve session list",
		}, false, (*client.Client).AllSessions, []any{"ID", "SIGNED IN BY", "FROM", "SINCE", "LAST SEEN", "UNTIL", "CURRENT"}, func(s wire.Session) []any {
			return []any{s.ID, s.Provider, s.Source, s.CreatedAt, s.LastSeenAt, s.ExpiresAt, s.Current}
		}),
		{
			Use: "end ID", Short: "End one of your sessions", Long: ". Its token can no longer be used.",
			Example: "  cryptoserve session end 0123456789abcdef", RunE: printResultOfArg(a, withoutResult((*client.Client).EndSession), printDone("ended")),
		},
	})
}

func (a *app) passkeyCommand() *cobra.Command {
	return groupCommand("passkey", "List and remove your passkeys", []*cobra.Command{
		configureList(a, &cobra.Command{
			Use: "list", Short: "List your passkeys", Long: ", the newest first. New ones are added in the console, in a browser.",
			Example: "  cryptoserve passkey list",
		}, false, (*client.Client).AllPasskeys, []any{"ID", "NAME", "WORKS AT", "MADE", "LAST USED"}, func(k wire.Passkey) []any {
			return []any{k.ID, k.Name, k.Site, k.CreatedAt, k.UsedAt}
		}),
		a.requireConfirmation("passkey.remove", false, targetFromArg, &cobra.Command{
			Use: "remove ID", Short: "Remove one of your passkeys", Long: ", and end the other sessions that were made with it.",
			Example: "  cryptoserve passkey remove passkey_0123456789abcdef", RunE: printResultOfArg(a, withoutResult((*client.Client).RemovePasskey), printDone("removed")),
		}),
	})
}

func (a *app) passwdCommand() *cobra.Command {
	var currentFile, newFile string
	cmd := &cobra.Command{
		Use: "passwd", Short: "Change your own password and end your other sessions",
		Long: `Change your own password, of 12 to 1024 bytes. Your other sessions end, and so do your
invitations, approvals and requests that are still open: somebody else may have made them.
Passkeys stay: see 'cryptoserve passkey list'.
Both passwords are asked for on the terminal, or read from files.`,
		Example: `  cryptoserve passwd
  cryptoserve passwd --current-file old.txt --password-file new.txt`,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if !isTerminal(a.stdin) && (currentFile == "" || newFile == "") {
				return commandUsageError(cmd, "--current-file and --password-file are required without a terminal")
			}
			if currentFile == "" {
				a.note("the present password first, then the new one")
			}
			var req wire.ChangePasswordRequest
			if req.Current, err = a.password(cmd.Context(), currentFile, false); err != nil {
				return err
			}
			if req.New, err = a.password(cmd.Context(), newFile, true); err != nil {
				return err
			}
			return callAndPrint(cmd.Context(), a, withArg(withoutResult((*client.Client).ChangePassword), req), printDone("the password is changed"))
		},
	}
	cmd.Flags().StringVar(&currentFile, "current-file", "", "`file` with the present password")
	cmd.Flags().StringVar(&newFile, "password-file", "", "`file` with the new password")
	return cmd
}
