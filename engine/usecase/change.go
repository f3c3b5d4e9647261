package usecase

import (
	"context"
	"time"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/audit"
	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/directory"
)

// Ways to change replicated state, each with an audit record before and after it: Change and ChangeAs for one command, ChangeAll for
// several, CommitRecorded for what was authorized before.

// Change authorizes an action, builds its command and commits it.
func (b *Base) Change(
	ctx context.Context, c *Call, r *audit.Record, action rbac.Action, build func() (command.Command, error),
) error {
	return b.ChangeAs(ctx, c, r, action, func(*directory.User) (command.Command, error) { return build() })
}

// ChangeAs is Change for a command that depends on the user who wants it; nil is the appliance.
func (b *Base) ChangeAs(
	ctx context.Context, c *Call, r *audit.Record, action rbac.Action, build func(*directory.User) (command.Command, error),
) error {
	user, err := b.AuthorizeUser(c, action)
	if err != nil {
		return b.Finish(c, r, err)
	}
	if user != nil && (action == rbac.RotateContext || action == rbac.RotateKey) {
		done, ok := b.rotations.Lock(ctx, c.Tenant()+" "+r.Context+" "+r.Resource, rotationWait)
		if !ok {
			return b.Finish(c, r, errRotationBusy)
		}
		defer done()
	}
	rotates := false
	buildGuarded := func() (command.Command, error) {
		cmd, err := build(user)
		if err != nil {
			return nil, err
		}
		rotates = isRotation(cmd)
		return b.GuardCommand(c.Subject, user, cmd)
	}
	cmd, err := buildGuarded()
	if err != nil {
		return b.Finish(c, r, err)
	}
	// Only authorized users and the appliance may use the audit log's reserve, which lets an administrator repair a full disk.
	r.Administrative = !c.periodic
	if err := b.RecordStart(c, r); err != nil {
		return err
	}
	err = b.Commit(ctx, c, cmd)
	for rebuilt := 0; rebuilt < maxRebuilds && rotates && user != nil && fault.Of(err) == fault.Conflict; rebuilt++ {
		if cmd, err = buildGuarded(); err == nil {
			err = b.Commit(ctx, c, cmd)
		}
	}
	return b.Finish(c, r, err)
}

// Users' rotations of one context or key are done one after the other on a node. So conflicts come from other nodes only, each of which
// has one at a time: with five nodes that rotate without a pause, one in a hundred rotations needs more than maxRebuilds. A request may
// take ten seconds: the wait leaves it time to commit.
const (
	rotationWait = 4 * time.Second
	maxRebuilds  = 20
)

var errRotationBusy = fault.New(fault.Unavailable, "engine.rotate",
	"others are rotating it: try again when they have finished")

// isRotation reports whether a command creates the next key version, whatever its number. After a conflict with another
// rotation it can be rebuilt safely. Every other conflict is returned to the caller.
func isRotation(cmd command.Command) bool {
	switch cmd := cmd.(type) {
	case command.RotateContext:
		return true
	case command.RotateKey:
		return cmd.Import == ""
	default:
		return false
	}
}

// GuardCommand wraps a command with the user's revision and session, so that it is refused if the user has lost the right by
// the time it is applied.
func (b *Base) GuardCommand(s *rbac.Subject, user *directory.User, cmd command.Command) (command.Command, error) {
	if user == nil {
		return cmd, nil
	}
	encoded, err := command.Encode(cmd)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, "engine.change", "", err)
	}
	return command.Guarded{
		Tenant: user.Tenant, User: user.ID, Revision: user.Revision, Session: s.Session, At: b.Now().UnixMilli(), Command: encoded,
		NoPasskey: b.voidIfPasskeyRequired(s.Session, cmd),
	}, nil
}

// CommitRecorded commits the command of a change that is authorized already. An audit record is written before it, so that no change goes unrecorded
// even if the final record cannot be written.
func (b *Base) CommitRecorded(ctx context.Context, c *Call, r *audit.Record, cmd command.Command) error {
	if err := b.RecordStart(c, r); err != nil {
		return err
	}
	return b.Finish(c, r, b.Commit(ctx, c, cmd))
}

// ChangeResource is Change with an audit record that names what is changed.
func (b *Base) ChangeResource(
	ctx context.Context, c *Call, action rbac.Action, resource string, build func() (command.Command, error),
) error {
	r := c.Begin(action)
	r.Resource = resource
	return b.Change(ctx, c, &r, action, build)
}

// ChangeAll is ChangeAs for several commands. If one fails, those before it stay applied.
func (b *Base) ChangeAll(
	ctx context.Context, c *Call, r *audit.Record, action rbac.Action, build func(*directory.User) ([]command.Command, error),
) error {
	user, err := b.AuthorizeUser(c, action)
	if err != nil {
		return b.Finish(c, r, err)
	}
	list, err := build(user)
	for i := range list {
		if list[i], err = b.GuardCommand(c.Subject, user, list[i]); err != nil {
			break
		}
	}
	if err != nil {
		return b.Finish(c, r, err)
	}
	r.Administrative, r.Result = true, audit.Started
	if err := b.Record(c, r); err != nil {
		return err
	}
	for _, cmd := range list {
		if err = b.Commit(ctx, c, cmd); err != nil {
			break
		}
	}
	return b.Finish(c, r, err)
}
