package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"cryptoserve/api/client"
)

// failure is an error with its PKCS#11 return code.
type failure struct {
	code uint64
	error
}

func (f failure) Unwrap() error { return f.error }

func failf(code uint64, format string, args ...any) error {
	return failure{code, fmt.Errorf(format, args...)}
}

func returnCode(err error) uint64 {
	if err == nil {
		return ckrOK
	}
	if f, ok := errors.AsType[failure](err); ok {
		return f.code
	}
	return ckrGeneralError
}

var settingNames = client.SettingNames{
	Server: "'servers' or CRYPTOSERVE_SERVER", CA: "'ca' or CRYPTOSERVE_CA", Timeout: "'timeout'",
}

// explain adds the cause and the fix to a connection failure. It returns other errors, and nil, unchanged.
func (s *settings) explain(err error) error {
	advice := client.ConnectionAdvice(err, settingNames)
	if advice == "" {
		return err
	}

	if _, namesServer := errors.AsType[*client.ConnectError](err); !namesServer {
		err = fmt.Errorf("no response from %s in time: %w", strings.Join(s.Servers, ","), err)
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// statusCodes maps HTTP statuses to an operation's return codes.
type statusCodes map[int]uint64

// of gives the error of an API call its return code. It returns nil for nil.
func (codes statusCodes) of(err error) error {
	if err == nil {
		return nil
	}
	problem, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok || problem.Status >= http.StatusInternalServerError:
		return failure{ckrDeviceError, err}
	case problem.Status == http.StatusUnauthorized:
		return failure{cmp.Or(codes[problem.Status], ckrUserNotLoggedIn), err}
	default:
		return failure{cmp.Or(codes[problem.Status], ckrFunctionFailed), err}
	}
}
