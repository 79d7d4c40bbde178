package rollcall

import (
	"net"
	"os"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall.local/rollcall/internal/wire"
)

func TestAdvertisedHostIsReachable(t *testing.T) {
	for _, c := range []struct{ bound, local, host string }{
		{"", "192.0.2.1", "192.0.2.1"},
		{"::", "192.0.2.1", "192.0.2.1"},
		{"192.0.2.2", "192.0.2.1", "192.0.2.2"},
		{"::1", "127.0.0.1", "::1"},
		{"127.0.0.1", "192.0.2.1", ""},
		{"0.0.0.0", "2001:db8::1", ""},
	} {
		host, err := advertisedHost(net.ParseIP(c.bound), net.ParseIP(c.local))
		want(t, host, c.host)
		want(t, err != nil, c.host == "")
	}
}

func TestOnlyAnInstanceOfThisMachineIsSelfRegistered(t *testing.T) {
	client, err := New(Config{IgnoreEnvironment: true})
	want(t, err, nil)
	isSelf := func(host string, options ...RegisterOption) bool {
		r, err := client.newRegistration(Instance{Host: host}, options)
		want(t, err, nil)
		return r.isSelf
	}
	name, _ := os.Hostname()
	own := []string{"", "0.0.0.0", "[::]", "127.0.0.2", "::1", "LocalHost", name}
	addresses, _ := net.InterfaceAddrs()
	for _, address := range addresses {
		own = append(own, address.(*net.IPNet).IP.String())
	}
	for _, host := range own {
		want(t, isSelf(host), true)
	}
	want(t, isSelf("192.0.2.1") || isSelf("db.example"), false)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	want(t, err, nil)
	defer listener.Close()
	want(t, isSelf("db.example", WithListener(listener)), true)
}

func TestLoopbackServerIsDetectedWithoutItsListener(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	want(t, err, nil)
	defer listener.Close()
	port := listener.Addr().(*net.TCPAddr).Port
	want(t, listensOnlyOnLoopback(net.IPv4(127, 0, 0, 2), port), true)
	want(t, listensOnlyOnLoopback(net.IPv4(127, 0, 0, 1), port), false)
}

func TestEveryCheckFieldCanBeSet(t *testing.T) {
	tls := &CheckTLS{true, "x", "x"}
	convert := func(c Check) *wire.HealthCheck {
		message, err := c.toWire()
		want(t, err, nil)
		return message
	}
	http := &HTTPCheck{"x", "x", "x", 1, "x", map[string]string{"x": "x"}, "x", "x", "x", 1, 1, tls}
	all := convert(Check{http, nil, nil, nil, "x", "x", time.Second, time.Second, 1, 1, Passing, time.Second})
	for _, message := range []proto.Message{
		all, all.GetHttp(),
		convert(Check{TCP: &TCPCheck{1}}).GetTcp(),
		convert(Check{GRPC: &GRPCCheck{"x", 1, tls}}).GetGrpc(),
		convert(Check{Reported: &ReportedCheck{time.Second}}).GetReported(),
	} {
		fields := message.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			if field := fields.Get(i); field.ContainingOneof() == nil && !message.ProtoReflect().Has(field) {
				t.Errorf("%s is not set", field.FullName())
			}
		}
	}
}
