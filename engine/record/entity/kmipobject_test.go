package entity

import "testing"

func TestObjectStateAt(t *testing.T) {
	const now = 10
	for _, c := range []struct {
		object KMIPObject
		want   ObjectState
	}{
		{KMIPObject{State: ObjectPreActive, DeactivationAt: 5}, ObjectPreActive},
		{KMIPObject{State: ObjectPreActive, ActivationAt: now + 1}, ObjectPreActive},
		{KMIPObject{State: ObjectPreActive, ActivationAt: now, DeactivationAt: now + 1}, ObjectActive},
		{KMIPObject{State: ObjectActive, ActivationAt: now + 1}, ObjectActive}, // activated on a node whose clock is ahead
		{KMIPObject{State: ObjectPreActive, ActivationAt: 5, DeactivationAt: now}, ObjectDeactivated},
		{KMIPObject{State: ObjectCompromised, ActivationAt: 5, DeactivationAt: 6}, ObjectCompromised},
		{KMIPObject{State: ObjectDeactivated, DestroyedAt: now + 1}, ObjectDestroyed},
		{KMIPObject{State: ObjectCompromised, DestroyedAt: 5}, ObjectDestroyedCompromised},
	} {
		if got := c.object.StateAt(now); got != c.want {
			t.Errorf("%+v is %s, want %s", c.object, got, c.want)
		}
	}
}
