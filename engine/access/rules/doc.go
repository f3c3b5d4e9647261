// Package rules evaluates policy rules written in CEL, the Common Expression Language (https://cel.dev,
// github.com/google/cel-spec). A rule is compiled once, which checks its types and bounds its cost, and is then
// evaluated for each operation. True allows the operation; false is a violation.
//
// # Variables
//
//	algorithm.name                     string     as in package algs, such as "AES-256-GCM"
//	algorithm.key_bits                 int        secret key size; 0 for key pairs and caller-supplied keys
//	algorithm.security_bits            int        classical security strength
//	algorithm.quantum_resistant        bool
//	algorithm.hardware_acceleration    bool       the cipher is AES
//	algorithm.approved                 bool       the algorithm is FIPS-approved
//	algorithm.cipher                   string     "AES" or "ChaCha20"; empty without symmetric encryption
//	algorithm.mode                     string     "gcm", "gcm-siv", "ccm", "ctr", "cbc", "xts", "poly1305" or empty
//	context.name                       string
//	context.sensitivity                string     "critical", "high", "medium", "low"
//	context.pii, .phi, .pci            bool
//	context.notification_required      bool
//	context.frameworks                 list       strings such as "HIPAA"
//	context.protection_lifetime_years  double
//	context.frequency                  string     "high", "medium", "low", "rare"
//	context.audit_level                string     "full", "detailed", "standard", "minimal"
//	identity.id, .name, .team          string
//	identity.type                      string     "application", "user"
//	identity.environment               string
//	operation                          string     such as "encrypt"; batches and streams also match their base form
//	operation_class                    string     "protect", "process"
//	data.size                          int        bytes
//	now                                timestamp  UTC
//
// Each variable declares its source. Developers choose identity.name, .team and .environment, and the part of identity.id
// that repeats the name; see Warnings.
//
// Each dotted name is a single typed variable rather than an object field, so a misspelled name is a compile error and
// no value can be missing at evaluation.
//
// # Language subset
//
// Rules may use operators, conditionals, `in`, indexing, and list and map literals; the functions size, contains,
// startsWith, endsWith and matches; conversions to int, double, string, timestamp and duration; UTC timestamp and
// duration accessors; and the macros all, exists, exists_one, map and filter. Numbers of different types can be
// ordered, but not tested for equality. Time zones are excluded because they are loaded from files. The functions dyn
// and type, and protobuf message literals, are excluded because they bypass the compile-time checks.
//
// # Limits
//
// A rule must not be able to cause a denial of service. It is limited to 4 KiB of text, 1000 syntax tree nodes and a
// nesting depth of 40. It may have 8 loops, nested at most 2 deep; a loop over the result of another loop counts as
// nested. Lists and maps hold only scalars and map keys are constants, so types and values cannot grow exponentially.
// Regular expressions must be constants that compile to at most 128 instructions. CostLimit is enforced twice: at
// compile time, as an estimate for the longest inputs, and during evaluation. One cost unit is about 50 ns by CEL's
// measure.
package rules
