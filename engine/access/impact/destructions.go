package impact

import (
	"math"
	"strconv"
	"strings"

	"cryptoserve/engine/fault"
	"cryptoserve/engine/record/command"
	"cryptoserve/engine/record/keys"
)

// repeatEffects describes a request to destroy something that is already scheduled for destruction. The name starts a
// sentence.
func repeatEffects(name string, destroyAt int64, d keys.Destruction) []Effect {
	if destroyAt == 0 {
		return nil
	}

	due := formatErasure(d.Forced(destroyAt).Due)
	return []Effect{effect("%s is already scheduled for destruction. Forcing the request erases it from %s, the end of its "+
		"original waiting period, whatever has delayed that.", name, due)}
}

// repeatOr is like repeatEffects, and returns the effect of a first request if no destruction is scheduled.
func repeatOr(first Effect, name string, destroyAt int64, d keys.Destruction) Effect {
	if repeat := repeatEffects(name, destroyAt, d); repeat != nil {
		return repeat[0]
	}
	return first
}

// onMinimum returns a function that computes the plan of a minimum version, whose target is NAME or NAME/VERSION. The
// "named" function gives the plan for a name and a minimum, and "newest" the command that would set the highest one.
func onMinimum(
	named func(*Facts, string, uint32) (*Plan, error), newest func(f *Facts, name string) command.SetMinimumVersion,
) func(*Facts, string) (*Plan, error) {
	return func(f *Facts, target string) (*Plan, error) {
		name, number, numbered := strings.Cut(target, "/")
		minimum, err := strconv.ParseUint(number, 10, 32)
		switch {
		case !numbered:
			minimum = math.MaxUint32
		case err != nil:
			return nil, fault.BadField("target", "must be NAME or NAME/VERSION, where VERSION is a number")
		}

		p, err := named(f, name, uint32(minimum))
		if err != nil {
			return nil, err
		}

		cmd := newest(f, name)
		if !numbered {
			for _, e := range f.riskEffects(cmd) {
				p.Effects = append(p.Effects, volatileEffect("", "With a minimum of %d: %s", cmd.Minimum, e.Text))
			}
			return p, nil
		}

		cmd.Minimum = uint32(minimum)
		p.Effects = append(p.Effects, f.riskEffects(cmd)...)
		return p, nil
	}
}

func newestOfContext(f *Facts, name string) command.SetMinimumVersion {
	c := f.Tenant.Context(name)
	return command.SetMinimumVersion{Tenant: c.Tenant, Context: c.Name, Minimum: c.Versions}
}

func newestOfKey(f *Facts, name string) command.SetMinimumVersion {
	k := f.Tenant.NamedKey(name)
	return command.SetMinimumVersion{Tenant: k.Tenant, Context: k.Context, KeyName: k.Name, Minimum: k.Versions}
}
