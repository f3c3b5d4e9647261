package entity

import "testing"

func TestObjectStateAt(t *testing.T) {
	const now = 10
	for _, c := range []struct {
		object Object
		want   ObjectState
	}{
		{Object{State: ObjectPreActive, DeactivationAt: 5}, ObjectPreActive},
		{Object{State: ObjectPreActive, ActivationAt: now + 1}, ObjectPreActive},
		{Object{State: ObjectPreActive, ActivationAt: now, DeactivationAt: now + 1}, ObjectActive},
		{Object{State: ObjectActive, ActivationAt: now + 1}, ObjectActive}, // activated on a node whose clock is ahead
		{Object{State: ObjectPreActive, ActivationAt: 5, DeactivationAt: now}, ObjectDeactivated},
		{Object{State: ObjectCompromised, ActivationAt: 5, DeactivationAt: 6}, ObjectCompromised},
		{Object{State: ObjectDeactivated, DestroyedAt: now + 1}, ObjectDestroyed},
		{Object{State: ObjectCompromised, DestroyedAt: 5}, ObjectDestroyedCompromised},
	} {
		if got := c.object.StateAt(now); got != c.want {
			t.Errorf("%+v is %s, want %s", c.object, got, c.want)
		}
	}
}
