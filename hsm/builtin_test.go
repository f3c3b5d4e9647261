package hsm

import (
	"reflect"
	"testing"

	"cryptoserve/hsm/profile"
)

func TestBuiltinProfiles(t *testing.T) {
	names, makers := map[string]bool{}, map[string]bool{}
	for _, p := range Profiles() {
		if names[p.Name] || p.Module == "" || p.Tried == "" || len(p.Sources) == 0 {
			t.Errorf("%s: it is there twice, or does not say for what it is, how it was tried or from which documents it is", p.Name)
		}
		names[p.Name] = true
		for _, m := range p.Makers {
			if makers[m] || builtinProfiles().ForManufacturer("", m).Name != p.Name {
				t.Errorf("%s: modules of %s get %s", p.Name, m, builtinProfiles().ForManufacturer("", m).Name)
			}
			makers[m] = true
		}
		again, err := profile.Parse([]byte(p.String()))
		if err != nil || !reflect.DeepEqual(*again, p) {
			t.Errorf("%s: written and read it is another one: %v\n%s", p.Name, err, &p)
		}
	}
	if p := builtinProfiles().ForManufacturer("PKCS#11 Kit", "SoftHSM project"); p.Name != "p11-kit" {
		t.Errorf("SoftHSM behind p11-kit gets %s", p.Name)
	}
	if p := builtinProfiles().ForManufacturer("Somebody", "else"); p.Name != "standard" {
		t.Errorf("an unknown module gets %s", p.Name)
	}
}

// Nodes on IBM's hardware tokens may have wrapping keys, so only the soft token is derive-only.
func TestOnlyOpenCryptokiSoftTokenIsDeriveOnly(t *testing.T) {
	ibm := builtinProfiles().ForManufacturer("IBM")
	empty := &sandboxModule{box: newSandbox(Config{}, ibm)}
	for _, model := range []string{"Soft", "EP11", "CCA"} {
		p, err := profileForModel(empty, 0, ibm, model)
		if want := model != "Soft"; err != nil || p.Wraps() != want {
			t.Errorf("%s: got %v and %v, want wrapping keys: %v", model, p, err, want)
		}
	}
}
