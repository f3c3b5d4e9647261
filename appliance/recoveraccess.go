package appliance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"time"

	"cryptoserve/api/auth"
	"cryptoserve/engine/people"
	"cryptoserve/engine/record/directory"
)

// recoverTimeout bounds how long a recovery of access waits for the other nodes.
const recoverTimeout = 30 * time.Second

// RecoverAccess makes an invitation for a new operator or owner on the machine of a node, which must be stopped: whoever has its data, its
// token and the PIN needs nobody else. The change goes through the log of the cluster like any other. The code goes to out.
func RecoverAccess(
	ctx context.Context, cfg Config, tenant string, roles []string, out, notes io.Writer, log *slog.Logger,
) (err error) {
	given := make([]directory.Role, len(roles))
	for i, role := range roles {
		if given[i] = directory.Role(role); !slices.Contains(people.RecoveryRoles, given[i]) {
			return fmt.Errorf("--role %s: only operator and owner are given back; they invite all others", role)
		}
	}
	n := &node{cfg: cfg, log: log}
	defer func() { err = errors.Join(err, n.Close()) }()
	if err := n.start(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, recoverTimeout)
	defer cancel()
	if n.awaitOthers(ctx); ctx.Err() != nil {
		return errors.New("most nodes of the cluster do not answer, so nothing can be changed: start them first, or see " +
			"'cryptoserved cluster force-new --help'")
	}
	code, hash := auth.NewInviteCode()
	call := n.engine.ApplianceCall("recover-access", "")
	call.Source = "local"
	invitation, err := n.engine.RecoverAccess(ctx, call, tenant, given, hash)
	if err != nil {
		return err
	}
	log.Warn("access was recovered on this machine", "invitation", invitation.ID, "tenant", invitation.Tenant, "roles", roles)
	if _, err := fmt.Fprintln(out, code); err != nil {
		return err
	}
	_, err = fmt.Fprintf(notes, "This code is good once, until %s. Start the node again, then run 'cryptoserve invitation accept NAME'.\n",
		time.UnixMilli(invitation.ExpiresAt).UTC().Format(time.RFC3339))
	return err
}
