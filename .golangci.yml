# Configuration of `make verify-lint`. Only the listed linters run. tools/dev/lint.sh supplies the build tags.
version: "2"

run:
  timeout: 15m

linters:
  default: none
  enable:
    - errcheck
    - errorlint
    - exhaustive
    - forbidigo
    - gosec
    - govet
    - nolintlint
    - sloglint
    - staticcheck
    - unparam
    - unused
  settings:
    errcheck:
      exclude-functions:
        # In-memory writes cannot fail.
        - (*bytes.Buffer).Write
        - (*bytes.Buffer).WriteString
        - (*strings.Builder).WriteString
        # Flush reports the error.
        - fmt.Fprint(*text/tabwriter.Writer)
        - fmt.Fprintf(*text/tabwriter.Writer)
        - fmt.Fprintln(*text/tabwriter.Writer)
    errorlint:
      errorf: true
    exhaustive:
      # A default case makes a switch exhaustive. Map literals are not checked.
      check: [switch]
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^testing\.Short$
          msg: "use testenv.Short, so that CI also runs the test at full size"
        # Applying a command must be deterministic: no clock and no randomness.
        - pattern: ^time\.(Now|Since|Until|After|AfterFunc|NewTimer|NewTicker|Tick)$
          msg: "apply must not read a clock: the proposer puts the time into the command"
        - pattern: ^rand\.
          pkg: ^(math/rand|math/rand/v2|crypto/rand)$
          msg: "apply must not be random: the proposer puts the value into the command"
    gosec:
      excludes:
        - G104 # errcheck does this
        - G304 # paths come from the operator's configuration and command line
        - G703 # the same, found by taint analysis
    govet:
      enable-all: true
      disable:
        - fieldalignment # readability before bytes, except where measured
        - shadow # short scopes with err are the custom of the language
    nolintlint:
      require-explanation: true
      require-specific: true
    sloglint:
      no-mixed-args: true
      static-msg: true
    staticcheck:
      checks: ["all", "-ST1000"] # the layer test asks for package comments
  exclusions:
    rules:
      # The rules about applying a command are for the replicated state machine alone, without its tests.
      - path-except: ^cluster/(fsm\.go$|state/)
        linters: [forbidigo]
        text: apply must
      - path: _test\.go$
        linters: [forbidigo]
        text: apply must
      - path: ^tools/dev/testenv/
        linters: [forbidigo]
      # Tests write scratch files and run commands with variable arguments.
      - path: _test\.go$
        linters: [gosec, unparam]
      # circl deprecates what is not quantum-safe. Stored custodian shares and the HPKE algorithms need it.
      - path: ^engine/(material/custodian/ceremony|crypto/kem/vectors_hpke_test)\.go$
        linters: [staticcheck]
        text: "SA1019: .*cloudflare/circl"
      # Close errors do not matter for files that a test has read.
      - path: _test\.go$
        linters: [errcheck]
        text: "`[^`]*Close` is not checked"

formatters:
  enable:
    - gofmt

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
