package rollcall

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"rollcall.local/rollcall/internal/wire"
)

// An Instance is one address of a service. Registration requires only Service and Port.
type Instance struct {
	Service string
	// ID is unique in the namespace. Default: service-host-port- and 8 random hex digits.
	ID string
	// Host defaults to this host's address on the route to the registry, which also replaces a
	// wildcard such as 0.0.0.0.
	Host string
	Port int
	// Ports are additional named ports.
	Ports map[string]int
	// Weight is the relative share of traffic. The zero value means 100, and does not stop traffic.
	// In a watch, it reflects traffic splits.
	Weight                int
	Version, Region, Zone string
	Tags                  []string
	Metadata              map[string]string
	// Probation is set in a watch for an instance that is missing from a registry that has lost its
	// state. It stays listed for 30 s, or until a request to it fails.
	Probation bool
}

// Addr returns host:port.
func (i Instance) Addr() string { return net.JoinHostPort(i.Host, strconv.Itoa(i.Port)) }

// A RegisterOption configures [Client.Register].
type RegisterOption struct{ apply func(*Registration) error }

// WithTTL sets the time without a heartbeat after which the instance expires. Default: 30 s.
func WithTTL(ttl time.Duration) RegisterOption {
	return RegisterOption{func(r *Registration) error {
		// The registry rejects 1 ms, whereas 0 would mean no TTL for an instance with checks.
		r.record.TtlMs = cmp.Or(toUint32(ttl.Milliseconds()), 1)
		return nil
	}}
}

// WithStatus sets the initial status. Default: [Healthy].
func WithStatus(status Status) RegisterOption {
	return RegisterOption{func(r *Registration) error {
		r.record.Lifecycle = status.lifecycle()
		return nil
	}}
}

// WithRestartTimeout sets how long callers hold their requests for a successor, if this is the last
// instance when it drains, deregisters or crashes. At most 1 h, of which a crash gets at most 10 s;
// with 0, they fail at once. Default: 30 s.
func WithRestartTimeout(timeout time.Duration) RegisterOption {
	return RegisterOption{func(r *Registration) error {
		if timeout < 0 || timeout > maxRestartTimeout || (timeout > 0 && timeout < time.Millisecond) {
			return fmt.Errorf("invalid restart timeout %v: use 0, or 1ms to 1h, such as 10*time.Second", timeout)
		}
		if r.record.Metadata == nil {
			r.record.Metadata = map[string]string{}
		}
		r.record.Metadata[restartTimeoutKey] = strconv.FormatInt(timeout.Milliseconds(), 10)
		return nil
	}}
}

// Status is the state that an instance reports for itself.
type Status int32

// Only a Healthy instance receives traffic.
const (
	Starting = Status(wire.Status_STARTING)
	Healthy  = Status(wire.Status_HEALTHY)
	Draining = Status(wire.Status_DRAINING)
)

func (s Status) String() string { return strings.ToLower(wire.Status(s).String()) }

func (s Status) lifecycle() wire.Instance_Lifecycle {
	switch s {
	case Starting:
		return wire.Instance_STARTING
	case Draining:
		return wire.Instance_DRAINING
	}
	return wire.Instance_SERVING
}

func defaultID(record *wire.Instance, host string) string {
	const maxIDLength = 128
	suffix := fmt.Sprintf("-%d-%08x", record.Port, rand.Uint32())
	return fmt.Sprintf("%.*s%s", maxIDLength-len(suffix), record.ServiceName+"-"+host, suffix)
}

func (i Instance) toWire(namespace string) *wire.Instance {
	ports := make(map[string]uint32, len(i.Ports))
	for name, port := range i.Ports {
		ports[name] = toUint32(port)
	}
	return &wire.Instance{
		Namespace: namespace, ServiceName: i.Service, InstanceId: i.ID,
		Host: i.Host, Port: toUint32(i.Port), Ports: ports, Weight: toUint32(i.Weight),
		Version: i.Version, Region: i.Region, Zone: i.Zone,
		Tags: slices.Clone(i.Tags), Metadata: maps.Clone(i.Metadata),
		TtlMs: 30_000, Lifecycle: wire.Instance_SERVING,
	}
}

// toUint32 maps a number that is out of range to one that the registry rejects.
func toUint32[N int | int64](n N) uint32 { return uint32(min(uint64(n), math.MaxUint32)) }

func fromWire(record *wire.Instance) Instance {
	ports := make(map[string]int, len(record.Ports))
	for name, port := range record.Ports {
		ports[name] = int(port)
	}
	return Instance{
		Service: record.ServiceName, ID: record.InstanceId,
		Host: record.Host, Port: int(record.Port), Ports: ports, Weight: int(record.Weight),
		Version: record.Version, Region: record.Region, Zone: record.Zone,
		Tags: record.Tags, Metadata: record.Metadata,
	}
}
