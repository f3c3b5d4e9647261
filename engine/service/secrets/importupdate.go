package secrets

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/usecase"
)

const (
	valueDiffers  = "a different value exists here"
	labelsDiffer  = "the labels (custom_metadata) differ here"
	copyElsewhere = "write the source's value here, or copy the secret to another path with --rename, which also " +
		"copies versions that were deleted here"
)

var (
	errCurrentFirst = importConflict("the secret has changed at the source; import its current version first")
	errNoValue      = importConflict("the secret no longer has a value at the source; write one there, or delete it here")
	errRolledBack   = importConflict("the source was rolled back, so this copy cannot follow it; " + copyElsewhere)
	errRecovered    = importConflict("a recovery here has set version numbers aside, so this copy cannot follow its " +
		"source; " + copyElsewhere)
)

// planExisting plans the import of a secret whose path is in use.
func (s *Service) planExisting(ctx context.Context, c *comparison) (importPlan, error) {
	if c.record.Removed {
		return importPlan{}, errDeletedHere
	}

	before := c.origin
	denied := c.in.MayUpdate(before.Source, c.changedHere(), valueDiffers)
	plan, err := s.compareVersion(ctx, c)
	current := c.here(c.in.Current)

	switch {
	case err != nil && !errors.Is(err, fault.Conflict), !c.needsNewNumbers(err):
	case denied == nil:
		current = c.record.Versions + c.in.Current
		plan, err = c.renumber()
	case c.changedHere():
		if conflict, ok := errors.AsType[*fault.Error](err); ok {
			err = changedHereConflict(conflict.Detail)
		}
	case err != nil, current < c.record.Versions:
		err = denied
		if !errors.Is(denied, usecase.CauseOtherSource) { // do not advise an update that would fail
			err = cmp.Or(c.mayRenumber(), denied)
		}
	}
	if err != nil {
		return importPlan{}, err
	}

	labels := c.record.Labels
	if !c.store.Unversioned {
		labels = c.followLabels(&plan.ImportResult)
		plan.Differences = append(plan.Differences, c.keptDifferences()...)
	}
	if denied == nil {
		c.origin.Source = c.in.Source
	}

	plan.Offset = c.origin.Offset
	plan.Updated = current > c.record.Versions || c.origin != before
	if plan.Updated || plan.add != 0 {
		plan.cmd = c.command(current, labels)
	}
	return plan, nil
}

func (c *comparison) command(current uint32, labels map[string]string) *command.ImportSecret {
	cmd := &command.ImportSecret{CreatedAt: c.record.CreatedAt, Replaces: c.record.Versions, Labels: labels}
	if c.in.Current != 0 {
		cmd.Current = current
	}

	if c.origin.Source.Mount != "" {
		cmd.Origin = &c.origin
		cmd.Seen = c.record.Stamps.Last()
	}
	return cmd
}

// ofCurrent reports whether the import is that of the source's current version, which may be unreadable.
func (in *Import) ofCurrent() bool { return in.Version == nil || in.Version.Number == in.Current }

// needsNewNumbers reports whether the source's current version cannot become current under the copy's numbering, given
// the error of compareVersion.
func (c *comparison) needsNewNumbers(compared error) bool {
	switch {
	case !c.in.HasSource():
		return false
	case c.store.Unversioned:
		return errors.Is(compared, errOtherValue)
	case c.in.CreatedAt == 0: // the next import could not recognize the original
		return false
	}

	current := c.here(c.in.Current)
	recreated := c.in.CreatedAt != c.origin.CreatedAt
	rolledBack := current < c.record.Versions
	reserved := current > c.record.Versions && c.record.Spent(current)
	taken := errors.Is(compared, errOtherValue) || errors.Is(compared, errNumberSpent)
	currentTaken := taken && c.in.ofCurrent()
	return recreated || rolledBack || reserved || currentTaken
}

// mayRenumber returns a conflict if a version of the source may already have had a number here. Deleting it under one
// number would leave it readable under the other.
func (c *comparison) mayRenumber() error {
	recreated := c.in.CreatedAt > c.origin.CreatedAt

	switch {
	case c.record.Reserved != 0: // the lost writes may have copied anything, even a re-created secret
		return errRecovered
	case !c.store.Unversioned && !recreated:
		return errRolledBack
	}
	return nil
}

// renumber plans an update that numbers a re-created secret, or a new KV version 1 value, after the versions here.
func (c *comparison) renumber() (importPlan, error) {
	if err := c.mayRenumber(); err != nil {
		return importPlan{}, err
	}

	offset := c.record.Versions
	switch {
	case !c.in.ofCurrent() && !c.in.DryRun: // a dry run has not stored the current version that preceded this one
		return importPlan{}, errCurrentFirst
	case c.in.Current == 0 && c.record.Versions > 0:
		return importPlan{}, errNoValue
	case offset > math.MaxInt32-c.in.Current:
		return importPlan{}, errNumberSpent
	}

	if !c.store.Unversioned {
		c.origin.CreatedAt = c.in.CreatedAt
		c.origin.Offset = offset
	}

	plan := importPlan{ImportResult: ImportResult{Replaced: c.record.Versions}}
	if c.in.Version != nil {
		plan.add = offset + c.in.Version.Number
	}
	return plan, nil
}

// followLabels returns the secret's labels after the import, and notes in the result if they are not the source's.
func (c *comparison) followLabels(res *ImportResult) map[string]string {
	differ := !maps.Equal(c.record.Labels, c.in.Labels)
	edited := differ && c.origin.Labels != entity.LabelDigest(c.record.Labels)
	denied := c.in.MayUpdate(c.origin.Source, edited || c.changedHere(), labelsDiffer)

	switch {
	case denied == nil:
		c.origin.Labels = entity.LabelDigest(c.in.Labels)
		return c.in.Labels
	case differ && c.in.HasSource():
		res.MetadataConflict = denied
	case differ:
		res.Differences = append(res.Differences, labelsDiffer)
	}
	return c.record.Labels
}
