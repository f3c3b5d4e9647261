package engine_test

import (
	"io/fs"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"cryptoserve/engine"
	"cryptoserve/engine/usecase"
)

// steps lists the exported methods that take a usecase.Call but are not use cases: they are parts of the use cases of
// other services, and may leave authorization, the read lease or auditing to their callers.
var steps = strings.Fields(`
	Applications.CheckProofs Applications.ReadAs Authn.RetryCredential Contexts.CreateDefaultContext
	Contexts.RotateFrom Encryption.Batch Encryption.DataKeyWith Encryption.DecryptBatchWith Encryption.DecryptWith
	Encryption.EncryptBatchWith Encryption.EncryptWith Encryption.OpenFrame Encryption.RewrapBatchWith
	Encryption.RewrapWith HSMKeys.BeginCreation HSMKeys.StoreTenant KeyOps.MACItems KeyOps.MACMessage
	KeyOps.VerifyMACWith KeyOps.VerifyWith NamedKeys.AddKey NamedKeys.AddKeyVersion NamedKeys.FindAdoption
	NamedKeys.RotateFrom
`)

// withoutCaller lists the other methods that handlers may use. They take no usecase.Call.
var withoutCaller = strings.Fields(`
	Applications.APIAddresses Applications.KMIPTrust Applications.ServerURLs Applications.UsableContexts
	Backups.BackupDirectory Backups.ExcludedKeys HSMKeys.StoreKinds Nodes.HSMRedundancy Tenants.IsTenant
	Tenants.Providers
`)

func isUseCase(service string, m reflect.Method) bool {
	takesCall := slices.Contains(slices.Collect(m.Type.Ins()), reflect.TypeFor[*usecase.Call]())
	return takesCall && service != "KeyUse" && !slices.Contains(steps, service+"."+m.Name)
}

// serviceMethod is an exported method of one of the engine's services.
type serviceMethod struct {
	reflect.Method

	service reflect.Value
}

// useCaseMethods returns every use case of every service. The names of Transit's methods, which repeat those of other
// services, get the prefix "Transit".
func useCaseMethods(t *testing.T, e *engine.Engine) (methods []serviceMethod) {
	t.Helper()
	owners := map[string]string{}
	for field, service := range reflect.ValueOf(*e).Fields() {
		for m := range field.Type.Methods() {
			if !isUseCase(field.Name, m) {
				continue
			}
			if field.Name == "Transit" {
				m.Name = field.Name + m.Name
			}
			if other := owners[m.Name]; other != "" {
				t.Errorf("%s and %s both have a use case %s; want unique names", other, field.Name, m.Name)
			}
			owners[m.Name], methods = field.Name, append(methods, serviceMethod{m, service})
		}
	}
	return methods
}

// TestInvariant08HandlersCallOnlyUseCases keeps the API away from the methods that services export for each other.
func TestInvariant08HandlersCallOnlyUseCases(t *testing.T) {
	t.Parallel()
	call := regexp.MustCompile(`(?:[eE]ngine|\be)\.(\w+)\.(\w+)`)
	methodExpression := regexp.MustCompile(`\(\*(\w+)\.Service\)`)
	server, calls := os.DirFS("../api/server"), 0
	err := fs.WalkDir(server, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(server, name)
		for _, m := range call.FindAllStringSubmatch(methodExpression.ReplaceAllString(string(source), "engine.$1"), -1) {
			calls++
			service, _ := reflect.TypeFor[engine.Engine]().FieldByNameFunc(func(field string) bool { return strings.EqualFold(field, m[1]) })
			if service.Type == nil || m[1] == "Admission" || slices.Contains(withoutCaller, m[1]+"."+m[2]) {
				continue
			}
			method, ok := service.Type.MethodByName(m[2])
			if !ok || !isUseCase(service.Name, method) {
				t.Errorf("%s uses %s.%s; want a use case, which authorizes and audits its caller", name, m[1], m[2])
			}
		}
		return err
	})
	if err != nil || calls < 200 {
		t.Errorf("found %d calls of the engine with error %v, want at least 200", calls, err)
	}
}
