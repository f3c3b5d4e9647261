package engine_test

import (
	"go/parser"
	"go/types"
	"slices"
	"strings"
	"testing"

	"cryptoserve/tools/dev/testenv"
)

// releasedPackages export functions for applications, which the shipped programs need not call.
var releasedPackages = []string{"api/client", "api/credentials", "api/evidence", "api/sdk", "api/wire"}

// calledImplicitly names the functions that the runtime calls, and the methods that the standard library calls through
// unnamed interfaces.
var calledImplicitly = []string{"init", "main", "Is", "Unwrap", "SetWriteDeadline"}

// uncalled lists the functions that no shipped Go code uses, with the reason to keep each.
var uncalled = map[string]string{
	"appliance/console.cell.HasLongWord":        "A template calls it",
	"appliance/console.code.DownloadURL":        "A template calls it",
	"appliance/console.field.Optional":          "A template calls it",
	"appliance/console.field.Revealed":          "A template calls it",
	"appliance/console.field.Rows":              "A template calls it",
	"appliance/console.formSpec.CancelLabel":    "A template calls it",
	"softhsm.Install":                           "The Makefile runs it through softhsm-install",
	"tools/cryptoserve.versionsFlag.Repeatable": "It marks the type for a type assertion",

	// Other packages' tests compare these declarations with what they cover.
	"appliance/console.Paths":        "Every console page is visited",
	"appliance/metrics.Metric.Names": "Every series is exported, and alerts use only those",
	"appliance/metrics.Table":        "Every metric is exported",
	"cluster/state.ResealedKinds":    "The periodic task reseals every kind",
	"cluster/state.ScheduledKinds":   "The periodic task deletes every kind",
	"engine/crypto/aead.Overhead":    "An envelope has room for every algorithm",
	"engine/record/command.Kinds":    "Every command has its test cases",
	"hsm.Labels":                     "The conformance suite checks every HSM object",
	"hsm.Profiles":                   "The manual lists every profile",

	// Other packages' tests use these hooks and shortcuts.
	"api/sdk/internal/testguard.AddNode":        "Package sdktest registers its nodes",
	"api/server/bootstrap.Server.Handler":       "Serves requests without a listener",
	"cluster.Node.Snapshot":                     "Forces a snapshot, which is then searched for secrets",
	"cluster/state.ForcePacking":                "Gives small states the behavior of large ones",
	"cluster/state.View.CountVisits":            "Measures work without timing it",
	"cluster/state.View.Records":                "Compares whole states",
	"engine/material/keyring.Service.CachedIDs": "Shows that destroyed keys leave memory",
	"hsm.Token.TransferKeys":                    "Runs TransferGeneration for the first generation",
	"softhsm.Store.Dir":                         "Locates the store of a fixture",
}

// A safeguard that only its test calls protects nothing. The "unused" linter misses it, because it counts tests as
// callers and ignores exported functions.
func TestShippedCodeUsesEveryFunction(t *testing.T) {
	testenv.Convention(t)
	unused := unusedFunctions(shippedSource(t).packages)

	for _, name := range unused {
		if uncalled[name] == "" {
			t.Errorf("no shipped code uses %s: call it, move it to a test file or delete it", name)
		}
	}

	for name := range uncalled {
		if !slices.Contains(unused, name) {
			t.Errorf("%s is used or no longer exists: remove its exception", name)
		}
	}
}

func TestUnusedFunctionsAreDetected(t *testing.T) {
	testenv.Convention(t)
	const text = `package probe
		type store interface { Open(); Close(); Sweep() }
		type base struct{}
		func (base) Open() {}
		type disk struct{ base }
		func (disk) Close() {}
		func (disk) Sweep() {}
		type unrelated struct{}
		func (unrelated) Open() {}
		func recursive() { recursive() }
		func use(s store) { s.Open(); s.Close() }
		func init() { use(disk{}) }`

	s := shippedSource(t)
	file, err := parser.ParseFile(s.files, "probe.go", text, 0)
	if err != nil {
		t.Fatal(err)
	}
	probe, err := s.check("cryptoserve/probe", file)
	if err != nil {
		t.Fatal(err)
	}

	want := []string{"probe.disk.Sweep", "probe.recursive", "probe.unrelated.Open"}
	if got := unusedFunctions([]*sourcePackage{probe}); !slices.Equal(got, want) {
		t.Errorf("unused functions = %v, want %v", got, want)
	}
}

// unusedFunctions returns the functions and concrete methods that no other code in the packages refers to, either
// directly or through an interface.
func unusedFunctions(packages []*sourcePackage) (unused []string) {
	u := &functionUses{methodSets: map[string][]methodsByID{}, seen: map[types.Object]bool{}, used: map[string]bool{}}
	for _, p := range packages {
		u.addTypes(p)
	}
	for _, p := range packages {
		u.addUses(p)
	}

	for _, p := range packages {
		for _, object := range p.info.Defs {
			f, ok := object.(*types.Func)
			if ok && needsCaller(p, f) && !u.used[functionName(f)] {
				unused = append(unused, functionName(f))
			}
		}
	}

	slices.Sort(unused)
	return unused
}

func needsCaller(p *sourcePackage, f *types.Func) bool {
	released := f.Exported() && slices.Contains(releasedPackages, p.name)
	generatedByCgo := strings.HasPrefix(f.Name(), "_")
	if released || generatedByCgo {
		return false
	}
	return declaringInterface(f) == nil && !slices.Contains(calledImplicitly, f.Name())
}

// functionUses records the used functions by name, because a package and its importers see different objects.
type functionUses struct {
	methodSets map[string][]methodsByID // the types that have a method, by its ID
	seen       map[types.Object]bool
	used       map[string]bool
}

// addTypes indexes the methods of a package's named types and unnamed structs, including promoted methods.
func (u *functionUses) addTypes(p *sourcePackage) {
	mentioned := map[types.Type]bool{}
	for _, expression := range p.info.Types {
		if expression.IsType() {
			mentioned[expression.Type] = true
		}
	}

	for t := range mentioned {
		methods := methodsByID{}
		for selection := range types.NewMethodSet(types.NewPointer(t)).Methods() {
			f := selection.Obj().(*types.Func)
			methods[f.Id()] = f
			u.methodSets[f.Id()] = append(u.methodSets[f.Id()], methods)
		}
	}
}

func (u *functionUses) addUses(p *sourcePackage) {
	for identifier, object := range p.info.Uses {
		switch object := object.(type) {
		case *types.Func:
			body := object.Origin().Scope()
			recursive := body != nil && body.Contains(identifier.Pos())
			if !recursive {
				u.use(object)
			}
		case *types.PkgName:
			u.addImport(object)
		}
	}
}

// addImport assumes that a package outside this module calls every method of the interfaces that it declares.
func (u *functionUses) addImport(name *types.PkgName) {
	if u.seen[name] || strings.HasPrefix(name.Imported().Path(), "cryptoserve/") {
		return
	}
	u.seen[name] = true

	scope := name.Imported().Scope()
	for _, declared := range scope.Names() {
		if iface, ok := scope.Lookup(declared).Type().Underlying().(*types.Interface); ok {
			for method := range iface.Methods() {
				u.use(method)
			}
		}
	}
}

// use marks a function as used. For an interface method, it also marks the implementations.
func (u *functionUses) use(f *types.Func) {
	if u.seen[f] {
		return
	}
	u.seen[f] = true
	u.used[functionName(f)] = true

	iface := declaringInterface(f)
	if iface == nil {
		return
	}
	for _, methods := range u.methodSets[f.Id()] {
		if methods.mayImplement(iface) {
			u.use(methods[f.Id()])
		}
	}
}

type methodsByID map[string]*types.Func

// mayImplement compares only method names and the numbers of parameters and results. Unlike types.Implements, it works
// for generic types and across separately checked packages.
func (m methodsByID) mayImplement(iface *types.Interface) bool {
	for required := range iface.Methods() {
		method := m[required.Id()]
		if method == nil {
			return false
		}

		got, want := method.Signature(), required.Signature()
		if got.Params().Len() != want.Params().Len() || got.Results().Len() != want.Results().Len() {
			return false
		}
	}
	return true
}

// declaringInterface returns nil unless f is an interface method.
func declaringInterface(f *types.Func) *types.Interface {
	receiver := f.Signature().Recv()
	if receiver == nil {
		return nil
	}
	iface, _ := receiver.Type().Underlying().(*types.Interface)
	return iface
}

var nameShortener = strings.NewReplacer("cryptoserve/", "", "(", "", "*", "", ")", "")

// functionName returns a name such as "cluster/state.View.Records".
func functionName(f *types.Func) string { return nameShortener.Replace(f.Origin().FullName()) }
