package manifest

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"

	"cryptoserve/api/grantspec"
	"cryptoserve/api/omission"
	"cryptoserve/api/wire"
	"cryptoserve/engine/record/entity"
)

// This file rejects a field that would replace a stored one and lose a protection by leaving out one of its members. The
// server cannot tell, because the plan sends an explicit value for everything that it removes.

// checkOmissions checks the object at path. The result is the object as the run would store it.
func checkOmissions[T any](f *File, path string, declared, current, result T) {
	if len(diff(current, result)) == 0 {
		return
	}

	stored, storedErr := omission.Of(current)
	after, resultErr := omission.Of(result)
	f.check(path, errors.Join(storedErr, resultErr))

	request := f.membersAt(path, reflect.ValueOf(declared))
	for name := range stored {
		if request[name] == nil { // an omitted field is left alone
			delete(stored, name)
		}
	}

	for _, m := range omission.Find(request, stored, after) {
		f.reject(path+"."+m.Path, "%s", m.Detail())
	}
}

// membersAt returns the members of a struct that the file sets, including those that it sets to an empty value.
func (f *File) membersAt(path string, object reflect.Value) omission.Document {
	members := omission.Document{}
	for field, value := range object.Fields() {
		if name, _ := fieldName(field); f.has(path + "." + name) {
			members[name] = f.valueAt(path+"."+name, reflect.Indirect(value))
		}
	}
	return members
}

func (f *File) valueAt(path string, v reflect.Value) any {
	switch {
	case !v.IsValid(): // the value could not be decoded
		return nil
	case v.Kind() == reflect.Struct:
		return f.membersAt(path, v)
	case v.Kind() == reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = f.valueAt(item(path, i), v.Index(i))
		}
		return list
	case v.CanInt():
		return json.Number(strconv.FormatInt(v.Int(), 10))
	case v.CanUint():
		return json.Number(strconv.FormatUint(v.Uint(), 10))
	default:
		return v.Interface()
	}
}

// checkGrantOmissions is checkOmissions for an application. It accepts an omission that the plan holds back, and so
// lists for review before it is forced.
func (p *planner) checkGrantOmissions(path string, declared, current, want *Application, mark entity.Withdrawals) {
	allowed, _ := p.allowedGrants(mark, want.grants(), current.grants())

	// A limit protects nothing once its permission is gone.
	limited := slices.DeleteFunc(current.grants(), func(g grantspec.Spec) bool {
		next, _ := findGrant(allowed, g.Name)
		return !next.Decrypt
	})

	var before, after Application
	before.setGrants(limited)
	after.setGrants(allowed)
	checkOmissions(p.File, path, *declared, before, after)

	for i, g := range declared.PrefixGrants {
		if g.Manage {
			p.checkKeyLimit(item(path+".prefix_grants", i), g.Pattern, current)
		}
	}
	for i, g := range declared.SigningGrants {
		p.checkKeyLimit(item(path+".signing_grants", i), grantspec.SigningPrefix+g.Context, current)
	}
}

// checkKeyLimit rejects a grant that would reset its max_keys by omitting it.
func (p *planner) checkKeyLimit(path, name string, current *Application) {
	if stored, _ := findGrant(current.grants(), name); stored.MaxKeys != 0 && !p.has(path+".max_keys") {
		p.reject(path+".max_keys", "is omitted, which would reset the stored limit; write %d to keep it, or 0 to allow no keys",
			stored.MaxKeys)
	}
}

// clearEmptyBudgets removes the budgets that the file has explicitly emptied.
func (a *Application) clearEmptyBudgets() {
	unlessEmpty := func(b *wire.GrantBudget) *wire.GrantBudget {
		if b == nil || *b == (wire.GrantBudget{}) {
			return nil
		}
		return b
	}

	a.Grants = slices.Clone(a.Grants)
	for i, g := range a.Grants {
		a.Grants[i].Budget = unlessEmpty(g.Budget)
	}

	a.PrefixGrants = slices.Clone(a.PrefixGrants)
	for i, g := range a.PrefixGrants {
		a.PrefixGrants[i].Budget = unlessEmpty(g.Budget)
	}
}
