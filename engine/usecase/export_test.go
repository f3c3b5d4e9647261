package usecase

import "reflect"

// HasLossCheck reports whether a service has called GuardLoss for a command type.
func (a *Admission) HasLossCheck(kind reflect.Type) bool { return len(a.base.lossChecks[kind]) > 0 }
