package hsm

import (
	"context"
	"errors"
	"slices"
	"strings"

	"cryptoserve/engine/crypto/algs"
	"cryptoserve/engine/record/keys"
)

// A marker is an HSM object that exists from before a resident key is generated until its creator may commit the key.
// It proves that no record names the key. A file cannot prove that, because a disk snapshot can bring the file back.
// The marker is an unused HMAC key, since many HSMs cannot store data objects.
func markerLabel(label string) string {
	return "cs-new-" + strings.TrimPrefix(label, keys.ResidentLabelPrefix)
}

// addMarker creates the marker of a key. An HSM that cannot create and delete markers goes without.
func (t *Token) addMarker(s *session, label string) error {
	err := t.tryMarker(s)
	if err == nil {
		err = t.generateMarker(s, label)
	}
	rejected := []errorClass{classNone, classRequest, classUnspecific, classObject}
	if err != nil && slices.Contains(rejected, classOf(err)) {
		t.cfg.Log.Info("the HSM cannot mark a new key; a crash would leave an orphan", "label", label, "cause", err.Error())
		return nil
	}
	return err
}

func (t *Token) generateMarker(s *session, label string) error {
	_, err := t.generate(s, t.residentSpec(keyKindsByName[algs.HMACSHA256], markerLabel(label)))
	return err
}

// tryMarker checks that the HSM deletes markers. One that deletes nothing is left with a single trial marker.
func (t *Token) tryMarker(s *session) error {
	const trial = "trial"
	if t.deletesMarkers.Load() {
		return nil
	}
	if err := t.deleteLabel(s, markerLabel(trial)); err != nil {
		return err
	}
	if err := t.generateMarker(s, trial); err != nil {
		return err
	}
	err := t.deleteLabel(s, markerLabel(trial))
	t.deletesMarkers.Store(err == nil)
	return err
}

// generateMarked runs generate after creating the key's marker. If the marker took the HSM's last space, the key gets
// that space instead.
func (t *Token) generateMarked(s *session, label string, generate func() error) error {
	if err := t.addMarker(s, label); err != nil {
		return err
	}
	if err := generate(); !errors.Is(err, ErrFull) {
		return err
	}
	if err := errors.Join(t.deleteLabel(s, label), t.deleteLabel(s, markerLabel(label))); err != nil {
		return err
	}
	return generate()
}

// UnmarkKey deletes the marker that GenerateRecordedKey created, after which DropMarkedKey leaves the key alone.
func (t *Token) UnmarkKey(ctx context.Context, label string) error {
	const op = "hsm.UnmarkKey"
	return t.doSearch(ctx, op, func(s *session) error {
		if err := t.deleteLabel(s, markerLabel(label)); err != nil {
			return err
		}
		return t.syncFiles(op)
	})
}

// DropMarkedKey deletes a resident key and its marker if both exist. A marker without a key stays, because the HSM may
// still be generating the key.
func (t *Token) DropMarkedKey(ctx context.Context, label string) error {
	marked := false
	err := t.doSearch(ctx, "hsm.DropMarkedKey", func(s *session) error {
		found, err := t.findLabel(s, label)
		if err != nil || len(found) == 0 {
			return err
		}
		markers, err := t.findLabel(s, markerLabel(label))
		marked = len(markers) > 0
		return err
	})
	if err != nil || !marked {
		return err
	}
	if err := t.DropOrphan(ctx, label, true); err != nil {
		return err
	}
	return t.UnmarkKey(ctx, label)
}
