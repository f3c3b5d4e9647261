package hsm

import (
	"context"
	"errors"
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

// addMarker creates the marker of a key. An HSM that rejects it goes without, so a crash leaves an orphan there.
func (t *Token) addMarker(s *session, label string) error {
	_, err := t.generate(s, t.residentSpec(keyKindsByName[algs.HMACSHA256], markerLabel(label)))
	if class := classOf(err); class == classNone || class == classRequest || class == classUnspecific {
		return nil
	}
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
		err := t.deleteLabel(s, markerLabel(label))
		if classOf(err) == classRequest && isRefusal(err) { // it deletes no keys either
			t.cfg.Log.Warn("the HSM does not permit deleting an unused object", "label", markerLabel(label))
			return nil
		}
		if err != nil {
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
