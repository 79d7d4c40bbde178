package rollcall

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

// A Check is a health check. Set exactly one of HTTP, TCP, GRPC and Reported.
type Check struct {
	HTTP     *HTTPCheck
	TCP      *TCPCheck
	GRPC     *GRPCCheck
	Reported *ReportedCheck
	// Name defaults to the kind, such as "http" or "reported".
	Name string
	// Address is the host to probe. Default: the instance's host.
	Address string
	// Interval defaults to 10 s, and the Timeout of a probe to 2 s.
	Interval, Timeout time.Duration
	// The consecutive results that change the status. Defaults: 3 and 2.
	FailuresToUnhealthy, SuccessesToHealthy int
	// InitialStatus applies until the first result. Default: none, so the instance is starting.
	InitialStatus CheckStatus
	// DeregisterAfter is how long the check may fail before the instance is removed. Default: no limit.
	DeregisterAfter time.Duration
}

// An HTTPCheck sends a request, by default GET / to the instance's port.
type HTTPCheck struct {
	Path, Method, Body string
	Port               int
	// Host is the Host header. Default: the instance's host and port.
	Host    string
	Headers map[string]string
	// The status codes that pass (default: 2xx), and that pass with a warning, as in "200-299,401".
	ExpectedStatuses, WarningStatuses string
	// BodyContains is text that the first 64 KiB of the response must contain.
	BodyContains string
	// MaxRedirects is at most 10.
	MaxRedirects int
	// FailureBodyBytes is how much of a failing response the registry keeps, at most 512.
	FailureBodyBytes int
	TLS              *CheckTLS
}

// A TCPCheck opens a connection, by default to the instance's port.
type TCPCheck struct{ Port int }

// A GRPCCheck calls grpc.health.v1, by default for the whole server on the instance's port.
type GRPCCheck struct {
	Service string
	Port    int
	TLS     *CheckTLS
}

// A ReportedCheck gets its status from [Registration.Report].
type ReportedCheck struct {
	// TTL is the time without a report after which the check fails. Default: no limit.
	TTL time.Duration
}

// CheckTLS enables TLS for a probe.
type CheckTLS struct {
	// Verify enables verification of the certificate. CA implies it.
	Verify bool
	// CA is PEM text. Default: the trust store of the nodes.
	CA string
	// ServerName is for SNI and verification. Default: the host.
	ServerName string
}

// CheckStatus is the result of a check.
type CheckStatus int32

// Only Critical takes an instance out of rotation.
const (
	Passing  = CheckStatus(wire.CheckStatus_PASSING)
	Warning  = CheckStatus(wire.CheckStatus_WARNING)
	Critical = CheckStatus(wire.CheckStatus_CRITICAL)
)

// WithCheck adds a health check.
func WithCheck(check Check) RegisterOption {
	return RegisterOption{func(r *Registration) error {
		message, err := check.toWire()
		r.record.Checks = append(r.record.Checks, message)
		return err
	}}
}

// WithHTTPCheck makes the registry request a path, such as /healthz, on the instance's port.
func WithHTTPCheck(path string) RegisterOption { return WithCheck(Check{HTTP: &HTTPCheck{Path: path}}) }

// WithTCPCheck makes the registry connect to the instance's port.
func WithTCPCheck() RegisterOption { return WithCheck(Check{TCP: &TCPCheck{}}) }

// WithGRPCCheck makes the registry call grpc.health.v1 on the instance's port.
func WithGRPCCheck() RegisterOption { return WithCheck(Check{GRPC: &GRPCCheck{}}) }

func (c Check) toWire() (*wire.HealthCheck, error) {
	var err error
	toMs := func(field string, d time.Duration) uint32 {
		if d != 0 && d < time.Millisecond {
			err = fmt.Errorf("Check.%s: %v is too short: use a unit, as in 10*time.Second", field, d)
		}
		return toUint32(d.Milliseconds())
	}
	message := &wire.HealthCheck{
		Name: c.Name, Address: c.Address, InitialStatus: wire.CheckStatus(c.InitialStatus),
		IntervalMs: toMs("Interval", c.Interval), TimeoutMs: toMs("Timeout", c.Timeout),
		FailuresToUnhealthy: toUint32(c.FailuresToUnhealthy), SuccessesToHealthy: toUint32(c.SuccessesToHealthy),
		DeregisterAfterMs: toMs("DeregisterAfter", c.DeregisterAfter),
	}
	kinds, tls := 0, c.tls()
	if h := c.HTTP; h != nil {
		kinds++
		message.Kind = &wire.HealthCheck_Http{Http: &wire.HttpCheck{
			Path: h.Path, Method: h.Method, Body: h.Body, Port: toUint32(h.Port),
			Host: h.Host, Headers: maps.Clone(h.Headers), MaxRedirects: toUint32(h.MaxRedirects),
			ExpectedStatuses: h.ExpectedStatuses, WarningStatuses: h.WarningStatuses, BodyContains: h.BodyContains,
			Tls: h.TLS != nil, TlsVerify: tls.Verify, TlsCa: tls.CA, TlsServerName: tls.ServerName,
			FailureBodyBytes: toUint32(h.FailureBodyBytes),
		}}
	}
	if c.TCP != nil {
		kinds++
		message.Kind = &wire.HealthCheck_Tcp{Tcp: &wire.TcpCheck{Port: toUint32(c.TCP.Port)}}
	}
	if g := c.GRPC; g != nil {
		kinds++
		message.Kind = &wire.HealthCheck_Grpc{Grpc: &wire.GrpcCheck{
			Service: g.Service, Port: toUint32(g.Port),
			Tls: g.TLS != nil, TlsVerify: tls.Verify, TlsCa: tls.CA, TlsServerName: tls.ServerName,
		}}
	}
	if c.Reported != nil {
		kinds++
		message.Kind = &wire.HealthCheck_Reported{Reported: &wire.ReportedCheck{TtlMs: toMs("Reported.TTL", c.Reported.TTL)}}
	}
	if kinds != 1 {
		err = errors.New("Check: set exactly one of HTTP, TCP, GRPC and Reported")
	}
	return message, err
}

func (c Check) tls() CheckTLS {
	return *cmp.Or(cmp.Or(c.HTTP, &HTTPCheck{}).TLS, cmp.Or(c.GRPC, &GRPCCheck{}).TLS, &CheckTLS{})
}
