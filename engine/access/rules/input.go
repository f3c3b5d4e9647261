package rules

import (
	"strings"
	"time"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"

	"cryptoserve/engine/crypto/algs"
)

// Input holds the variable values for one operation, as listed in the package comment. Rules do not modify it, so
// goroutines may share it.
type Input struct {
	Algorithm Algorithm
	Context   Context
	Identity  Identity
	Operation string    // the action name after the last dot
	Class     string    // "protect" or "process"
	Bytes     int64     // data size
	Time      time.Time // when the operation runs
}

// Algorithm holds the algorithm.* variables.
type Algorithm struct {
	Name                 string
	KeyBits              int
	SecurityBits         int
	QuantumResistant     bool
	HardwareAcceleration bool
	Approved             bool
	Mode                 string
	Cipher               string
}

// Context holds the context.* variables.
type Context struct {
	Name                    string
	Sensitivity             string
	PII                     bool
	PHI                     bool
	PCI                     bool
	NotificationRequired    bool
	Frameworks              []string
	ProtectionLifetimeYears float64
	Frequency               string
	AuditLevel              string
}

// Identity holds the identity.* variables, which describe the caller.
type Identity struct {
	ID          string
	Name        string
	Team        string
	Type        string // "application" or "user"
	Environment string
}

// AlgorithmOf returns the algorithm.* variables for an algorithm.
func AlgorithmOf(row algs.Row) Algorithm {
	a := Algorithm{
		Name: string(row.Name), KeyBits: int(row.KeyBits), SecurityBits: int(row.SecurityBits),
		QuantumResistant: row.QuantumSafe, Approved: row.Approval == algs.Approved,
	}
	if row.Class == algs.ClassAEAD || row.Class == algs.ClassHybrid {
		a.Cipher, a.Mode = cipherOf(row.Name)
	}
	a.HardwareAcceleration = a.Cipher == "AES"
	return a
}

// modes maps cipher name suffixes to modes.
var modes = []struct{ ending, mode string }{
	{"-GCM-SIV", "gcm-siv"}, {"-GCM", "gcm"}, {"-CCM", "ccm"}, {"-CTR", "ctr"}, {"-CBC", "cbc"}, {"-XTS", "xts"},
}

// cipherOf extracts the symmetric cipher and mode from an algorithm name. In a hybrid algorithm's name, the cipher is
// one of several parts separated by "+".
func cipherOf(name algs.Name) (cipher, mode string) {
	for part := range strings.SplitSeq(string(name), "+") {
		switch {
		case part == string(algs.ChaCha20Poly1305):
			return "ChaCha20", "poly1305"
		case strings.HasPrefix(part, "AES-"):
			for _, m := range modes {
				if strings.HasSuffix(part, m.ending) {
					return "AES", m.mode
				}
			}
		}
	}
	return "", ""
}

// Input sizes assumed when estimating a rule's cost. Longer inputs are still evaluated, at a higher cost.
const (
	nameSize       = 128 // characters per string
	frameworkSize  = 32  // characters per framework name
	frameworkCount = 32
)

// variable is a name that rules can reference.
type variable struct {
	name   string
	source source
	typ    *cel.Type
	get    func(*Input) ref.Val
}

// variables lists all variables available to rules.
var variables = []variable{
	stringVariable("algorithm.name", fromOperation, func(in *Input) string { return in.Algorithm.Name }),
	intVariable("algorithm.key_bits", fromOperation, func(in *Input) int64 { return int64(in.Algorithm.KeyBits) }),
	intVariable("algorithm.security_bits", fromOperation, func(in *Input) int64 { return int64(in.Algorithm.SecurityBits) }),
	boolVariable("algorithm.quantum_resistant", fromOperation, func(in *Input) bool { return in.Algorithm.QuantumResistant }),
	boolVariable("algorithm.hardware_acceleration", fromOperation, func(in *Input) bool { return in.Algorithm.HardwareAcceleration }),
	boolVariable("algorithm.approved", fromOperation, func(in *Input) bool { return in.Algorithm.Approved }),
	stringVariable("algorithm.mode", fromOperation, func(in *Input) string { return in.Algorithm.Mode }),
	stringVariable("algorithm.cipher", fromOperation, func(in *Input) string { return in.Algorithm.Cipher }),

	stringVariable("context.name", fromOperation, func(in *Input) string { return in.Context.Name }),
	stringVariable("context.sensitivity", fromAdministrator, func(in *Input) string { return in.Context.Sensitivity }),
	boolVariable("context.pii", fromAdministrator, func(in *Input) bool { return in.Context.PII }),
	boolVariable("context.phi", fromAdministrator, func(in *Input) bool { return in.Context.PHI }),
	boolVariable("context.pci", fromAdministrator, func(in *Input) bool { return in.Context.PCI }),
	boolVariable("context.notification_required", fromAdministrator, func(in *Input) bool { return in.Context.NotificationRequired }),
	{frameworksName, fromAdministrator, cel.ListType(cel.StringType), func(in *Input) ref.Val {
		return types.NewStringList(types.DefaultTypeAdapter, in.Context.Frameworks)
	}},
	{"context.protection_lifetime_years", fromAdministrator, cel.DoubleType, func(in *Input) ref.Val {
		return types.Double(in.Context.ProtectionLifetimeYears)
	}},
	stringVariable("context.frequency", fromAdministrator, func(in *Input) string { return in.Context.Frequency }),
	stringVariable("context.audit_level", fromAdministrator, func(in *Input) string { return in.Context.AuditLevel }),

	stringVariable("identity.id", fromApplicationName, func(in *Input) string { return in.Identity.ID }),
	stringVariable("identity.name", fromDeveloper, func(in *Input) string { return in.Identity.Name }),
	stringVariable("identity.team", fromDeveloper, func(in *Input) string { return in.Identity.Team }),
	stringVariable("identity.type", fromAppliance, func(in *Input) string { return in.Identity.Type }),
	stringVariable("identity.environment", fromDeveloper, func(in *Input) string { return in.Identity.Environment }),

	stringVariable("operation", fromOperation, func(in *Input) string { return in.Operation }),
	stringVariable("operation_class", fromOperation, func(in *Input) string { return in.Class }),
	intVariable(SizeName, fromOperation, func(in *Input) int64 { return in.Bytes }),
	{nowName, fromAppliance, cel.TimestampType, func(in *Input) ref.Val { return types.Timestamp{Time: in.Time.UTC()} }},
}

// Names of variables that need special handling.
const (
	frameworksName = "context.frameworks"
	nowName        = "now"
	// SizeName is the name of the data size variable. The audit log does not record this value for every operation.
	SizeName = "data.size"
)

var variableByName = func() map[string]*variable {
	m := make(map[string]*variable, len(variables))
	for i := range variables {
		m[variables[i].name] = &variables[i]
	}
	return m
}()

func stringVariable(name string, from source, get func(*Input) string) variable {
	return variable{name, from, cel.StringType, func(in *Input) ref.Val { return types.String(get(in)) }}
}

func intVariable(name string, from source, get func(*Input) int64) variable {
	return variable{name, from, cel.IntType, func(in *Input) ref.Val { return types.Int(get(in)) }}
}

func boolVariable(name string, from source, get func(*Input) bool) variable {
	return variable{name, from, cel.BoolType, func(in *Input) ref.Val { return types.Bool(get(in)) }}
}

// fields returns the field names of the variables that start with root and a dot, in the order of the variables table.
// For example, fields("context") includes "name".
func fields(root string) []string {
	var all []string
	for i := range variables {
		if field, ok := strings.CutPrefix(variables[i].name, root+"."); ok {
			all = append(all, field)
		}
	}
	return all
}

// activation adapts an Input to cel.Activation, converting values lazily.
type activation Input

var _ cel.Activation = (*activation)(nil)

// ResolveName returns the value of a variable.
func (a *activation) ResolveName(name string) (any, bool) {
	v, ok := variableByName[name]
	if !ok {
		return nil, false
	}
	return v.get((*Input)(a)), true
}

// Parent returns nil: there are no other variables.
func (*activation) Parent() cel.Activation { return nil }
